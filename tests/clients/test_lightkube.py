"""lightkube, whose models are msgspec structures, against a real `kube-actors up`."""

from collections.abc import Iterator

import pytest
from lightkube import ApiError, Client, KubeConfig
from lightkube.generic_resource import create_namespaced_resource
from lightkube.models.meta_v1 import ObjectMeta
from lightkube.resources.core_v1 import ConfigMap
from lightkube.types import PatchType

from tests.kubectl.conftest import Kubectl

pytestmark = [pytest.mark.real_time, pytest.mark.system("kubectl")]
Widget = create_namespaced_resource("clients.example.com", "v1", "Widget", "widgets")


@pytest.fixture
def client(kubectl: Kubectl, widgets: None) -> Iterator[Client]:
    config = KubeConfig.from_file(str(kubectl.kubeconfig))
    made = Client(config, namespace=kubectl.namespace, field_manager="lightkube", trust_env=False)
    yield made
    made.close()


def test_a_built_in_object_lives(client: Client) -> None:
    made = client.create(ConfigMap(metadata=ObjectMeta(name="a"), data={"k": "1"}))
    events = client.watch(ConfigMap, resource_version=made.metadata.resourceVersion)
    client.patch(ConfigMap, "a", {"data": {"k": "2"}}, patch_type=PatchType.MERGE)
    wanted = ConfigMap(
        apiVersion="v1", kind="ConfigMap", metadata=ObjectMeta(name="a"), data={"k": "3"}
    )
    with pytest.raises(ApiError) as refused:
        client.apply(wanted)
    assert refused.value.status.reason == "Conflict"
    client.apply(wanted, force=True)
    assert [cm.data for cm in client.list(ConfigMap, fields={"metadata.name": "a"})] == [{"k": "3"}]
    client.delete(ConfigMap, "a")
    seen = [next(events) for _ in range(3)]
    assert [(kind, cm.data) for kind, cm in seen] == [
        ("MODIFIED", {"k": "2"}),
        ("MODIFIED", {"k": "3"}),
        ("DELETED", {"k": "3"}),
    ]


def test_a_custom_object_lives(client: Client) -> None:
    made = client.create(Widget(metadata=ObjectMeta(name="w"), spec={"size": 1}))
    assert made.spec == {"size": 1, "color": "grey"}
    client.patch(Widget.Status, "w", {"status": {"ready": True}}, patch_type=PatchType.MERGE)
    wanted = Widget(metadata=ObjectMeta(name="w"), spec={"color": "red"})
    applied = client.apply(wanted, force=True)
    assert (applied.spec, applied.status) == ({"size": 1, "color": "red"}, {"ready": True})
    assert [widget.metadata.name for widget in client.list(Widget)] == ["w"]
    client.delete(Widget, "w")
    with pytest.raises(ApiError) as gone:
        client.get(Widget, "w")
    assert gone.value.status.code == 404
