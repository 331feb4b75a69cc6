"""The API server follows the default feature gates of its version of Kubernetes."""

import pytest

from kube_actors.api import Release
from kube_actors.api.data import definitions
from kube_actors.api.strategy.feature_gates import _GATE_OF
from tests.apiserver.auth.test_tokens import KEY
from tests.apiserver.memory_store import MemoryStore
from tests.apiserver.world import MERGE, PODS, pod, world

SETS = "/apis/apps/v1/namespaces/default/statefulsets"
OLDER = Release("1.36")


def strategy(**rolling):
    return {"updateStrategy": {"rollingUpdate": rolling}}


def stateful_set(**rolling):
    template = {"metadata": {"labels": {"a": "b"}}, "spec": pod("")["spec"]}
    spec = {"selector": {"matchLabels": {"a": "b"}}, "template": template, **strategy(**rolling)}
    return {"metadata": {"name": "db"}, "spec": spec}


def max_unavailable(obj):
    return obj["spec"]["updateStrategy"]["rollingUpdate"].get("maxUnavailable")


def test_every_gated_field_is_in_the_schema():
    for name in _GATE_OF:
        group, type_, field = name.split(".")
        definition = f"io.k8s.api.{group}.{'v2' if group == 'autoscaling' else 'v1'}.{type_}"
        assert field in definitions()[definition]["properties"], name


@pytest.mark.anyio
@pytest.mark.parametrize("value", [0, 2])
async def test_a_field_of_a_disabled_gate_is_dropped_before_validation(value):
    async with world(release=OLDER) as w:
        created = await w.ok("POST", SETS, stateful_set(maxUnavailable=value))
        patch = {"spec": strategy(maxUnavailable=value)}
        patched = await w.ok("PATCH", f"{SETS}/db", patch, content_type=MERGE)
    assert (max_unavailable(created), max_unavailable(patched)) == (None, None)
    assert patched["metadata"]["generation"] == 1


@pytest.mark.anyio
async def test_a_gated_field_is_dropped_from_every_item_of_a_list():
    sources = [{"podCertificate": {"signerName": "a.io/b", "keyType": "ED25519"}}] * 2
    body = pod("a")
    body["spec"]["volumes"] = [{"name": "a", "projected": {"sources": sources}}]
    body["spec"]["containers"][0]["lifecycle"] = {"stopSignal": "SIGINT"}
    async with world(release=OLDER) as w:
        spec = (await w.ok("POST", PODS, body))["spec"]
    assert spec["volumes"][0]["projected"]["sources"] == [{}, {}]
    assert spec["containers"][0]["lifecycle"] == {}


@pytest.mark.anyio
async def test_a_stored_object_keeps_the_field_of_a_disabled_gate_until_it_is_removed():
    store = MemoryStore()
    async with world(store=store) as w:
        assert max_unavailable(await w.ok("POST", SETS, stateful_set())) == 1
    async with world(store=store, release=OLDER) as w:
        for sent, stored in ((3, 3), (None, None), (3, None)):
            patch = {"spec": strategy(maxUnavailable=sent)}
            patched = await w.ok("PATCH", f"{SETS}/db", patch, content_type=MERGE)
            assert max_unavailable(patched) == stored


@pytest.mark.anyio
async def test_the_name_of_a_service_may_begin_with_a_digit():
    service = {"metadata": {"name": "3scale"}, "spec": {"ports": [{"port": 80}]}}
    backend = {"defaultBackend": {"service": {"name": "3scale", "port": {"number": 80}}}}
    ingresses = "/apis/networking.k8s.io/v1/namespaces/default/ingresses"
    async with world() as w:
        await w.ok("POST", "/api/v1/namespaces/default/services", service)
        await w.ok("POST", ingresses, {"metadata": {"name": "a"}, "spec": backend})


@pytest.mark.anyio
async def test_a_token_request_with_the_uid_of_another_account_is_a_conflict():
    accounts = "/api/v1/namespaces/default/serviceaccounts"
    async with world(service_account_key_pem=KEY) as w:
        own = (await w.ok("POST", accounts, {"metadata": {"name": "a"}}))["metadata"]["uid"]
        for uid, status in ((own, 201), ("other", 409)):
            body = {"metadata": {"uid": uid}, "spec": {}}
            assert (await w.ask("POST", f"{accounts}/a/token", body)).status == status


@pytest.mark.anyio
@pytest.mark.parametrize(("requests", "status"), [([], 422), ([{"audience": "a"}], 201)])
async def test_a_csi_driver_gets_tokens_in_secrets_only_if_it_requests_some(requests, status):
    spec = {"serviceAccountTokenInSecrets": True, "tokenRequests": requests}
    async with world() as w:
        body = {"metadata": {"name": "a.io"}, "spec": spec}
        assert (await w.ask("POST", "/apis/storage.k8s.io/v1/csidrivers", body)).status == status
