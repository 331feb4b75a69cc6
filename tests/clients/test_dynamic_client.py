"""The official client's dynamic client: kinds by discovery, objects without models."""

from collections.abc import Iterator

import pytest
from kubernetes import config
from kubernetes.dynamic import DynamicClient
from kubernetes.dynamic.exceptions import ConflictError, NotFoundError

from tests.kubectl.conftest import Kubectl

pytestmark = [pytest.mark.real_time, pytest.mark.system("kubectl")]


@pytest.fixture
def dynamic(
    kubectl: Kubectl, widgets: None, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[DynamicClient]:
    cache = tmp_path_factory.mktemp("discovery") / "cache"
    with config.new_client_from_config(str(kubectl.kubeconfig)) as api:
        yield DynamicClient(api, cache_file=str(cache))
        # It leaves its connections to the garbage collector, which warns of them.
        api.rest_client.pool_manager.clear()


def test_a_custom_object_is_applied_by_two(kubectl: Kubectl, dynamic: DynamicClient) -> None:
    space = kubectl.namespace
    kind = dynamic.resources.get(api_version="clients.example.com/v1", kind="Widget")
    assert (kind.name, kind.namespaced, "status" in kind.subresources) == ("widgets", True, True)
    body = {
        "apiVersion": "clients.example.com/v1",
        "kind": "Widget",
        "metadata": {"name": "w", "namespace": space},
    }
    made = kind.server_side_apply({**body, "spec": {"color": "red"}}, field_manager="painter")
    kind.server_side_apply({**body, "spec": {"size": 3}}, field_manager="carpenter")
    with pytest.raises(ConflictError) as refused:
        kind.server_side_apply({**body, "spec": {"color": "blue"}}, field_manager="carpenter")
    assert 'conflict with "painter": .spec.color' in refused.value.summary()
    kind.status.patch(
        {"status": {"ready": True}},
        name="w",
        namespace=space,
        content_type="application/merge-patch+json",
    )
    # What its only applier leaves out is gone, or has its default again.
    kind.server_side_apply(body, field_manager="painter")
    found = kind.get(name="w", namespace=space)
    assert found.spec.to_dict() == {"color": "grey", "size": 3}
    assert found.status.ready
    kind.delete(name="w", namespace=space)
    seen = [
        (event["type"], event["object"].spec.to_dict())
        for event in kind.watch(
            namespace=space, resource_version=made.metadata.resourceVersion, timeout=2
        )
    ]
    assert seen[0] == ("MODIFIED", {"color": "red", "size": 3})
    assert seen[-1][0] == "DELETED"
    with pytest.raises(NotFoundError):
        kind.get(name="w", namespace=space)
