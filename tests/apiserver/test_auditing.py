"""What is on record of real requests: stages, users, decisions, bodies, ends, and no secret."""

import logging
import threading
from random import Random
from typing import Any

import anyio
import orjson
import pytest

from kube_actors.actor import Blob
from kube_actors.apiserver import StaticToken, auditing, create_app, decoding
from kube_actors.apiserver.audit import AuditConfig, MemoryLog, read_policy
from kube_actors.apiserver.auth import create_key, encode_key
from kube_actors.apiserver.endpoints.channel import to_request
from kube_actors.apiserver.pipeline import handle
from kube_actors.apiserver.protobuf import MEDIA_TYPE
from kube_actors.apiserver.request import ChunkedResponse
from kube_actors.apiserver.verbs import creation
from kube_actors.client import ApiRequest
from tests.apiserver.endpoints.exchange import Exchange
from tests.apiserver.world import MAPS, MASTERS, PODS, World, config_map, pod, world

HEAD = b"apiVersion: audit.k8s.io/v1\nkind: Policy\n"
EVERYTHING = HEAD + b"rules: [{level: RequestResponse}]"
ENDS = HEAD + b"omitStages: [RequestReceived]\nrules: [{level: RequestResponse}]"
SECRETS = "/api/v1/namespaces/default/secrets"
ENDPOINTS = "/api/v1/namespaces/default/endpoints"
TOKENS = {
    "tok-ann": StaticToken("ann", ("dev",)),
    "tok-root": StaticToken("root", ("system:masters",)),
}


def audited(sink: MemoryLog, policy: bytes = EVERYTHING) -> dict[str, Any]:
    return {"audit": AuditConfig(policy=read_policy(policy), sink=sink), "static_tokens": TOKENS}


def events(sink: MemoryLog, user: str = "admin") -> list[dict[str, Any]]:
    found = [orjson.loads(line) for line in sink.lines]
    return [event for event in found if event["user"].get("username", "") == user]


async def get(w: World, path: str, **headers: str) -> Exchange:
    """Ask over HTTP, with a header a word: ``user_agent`` is User-Agent."""
    pairs = [(name.replace("_", "-").encode(), value.encode()) for name, value in headers.items()]
    scope = {"headers": pairs, "extensions": {}, "client": ("10.1.2.3", 50000)}
    return await Exchange("GET", path, **scope).run(create_app(w.server))


def id_of(answer: Exchange) -> str:
    return dict(answer.headers).get(b"audit-id", b"").decode()


@pytest.mark.anyio
async def test_a_write_is_on_record_before_and_after_with_who_what_and_why() -> None:
    sink = MemoryLog()
    async with world(**audited(sink)) as w:
        await w.ok("POST", PODS, pod("p"))
        received, complete = events(sink)
    assert (received["stage"], complete["stage"]) == ("RequestReceived", "ResponseComplete")
    assert received["auditID"] == complete["auditID"] != ""
    assert received["stageTimestamp"] == received["requestReceivedTimestamp"]
    assert complete["requestReceivedTimestamp"].startswith("2026-01-01T00:00:")
    assert "responseStatus" not in received
    assert complete["kind"] == "Event"
    assert complete["apiVersion"] == "audit.k8s.io/v1"
    assert complete["level"] == "RequestResponse"
    assert (complete["verb"], complete["requestURI"]) == ("create", PODS)
    assert complete["user"] == {
        "username": "admin", "groups": ["system:masters", "system:authenticated"],
    }  # fmt: skip
    assert complete["objectRef"] == {
        "resource": "pods", "namespace": "default", "name": "p", "apiVersion": "v1",
    }  # fmt: skip
    assert complete["responseStatus"] == {"metadata": {}, "code": 201}
    assert complete["requestObject"]["metadata"]["name"] == "p"
    assert complete["responseObject"]["metadata"]["uid"]
    assert complete["annotations"] == {
        "authorization.k8s.io/decision": "allow", "authorization.k8s.io/reason": "",
        "pod-security.kubernetes.io/enforce-policy": "privileged:latest",
    }  # fmt: skip


@pytest.mark.anyio
async def test_http_requests_carry_their_id_their_addresses_and_their_agent() -> None:
    sink = MemoryLog()
    async with world(**audited(sink, ENDS)) as w:
        answer = await get(
            w,
            f"{MAPS}?limit=5",
            authorization="Bearer tok-root",
            user_agent="kubectl/1",
            audit_id="mine",
            x_forwarded_for="192.0.2.7, nonsense",
        )
        other = await get(w, "/version", authorization="Bearer tok-root")
        first, second = events(sink, "root")
    assert id_of(answer) == first["auditID"] == "mine"
    assert id_of(other) == second["auditID"] != "mine"
    assert first["sourceIPs"] == ["192.0.2.7", "10.1.2.3"]
    assert first["userAgent"] == "kubectl/1"
    assert first["requestURI"] == f"{MAPS}?limit=5"
    assert (second["verb"], second["requestURI"]) == ("get", "/version")
    assert "objectRef" not in second
    assert "tok-root" not in b"".join(sink.lines).decode()


@pytest.mark.anyio
async def test_refusals_are_on_record_with_their_reason() -> None:
    sink = MemoryLog()
    async with world(**audited(sink, ENDS)) as w:
        refused = await get(w, MAPS, authorization="Bearer tok-ann")
        nobody = await get(w, MAPS, authorization="Bearer wrong")
        (forbidden,) = events(sink, "ann")
        (unauthorized,) = events(sink, "")
    assert (refused.status, nobody.status) == (403, 401)
    assert forbidden["annotations"]["authorization.k8s.io/decision"] == "forbid"
    assert forbidden["responseStatus"]["reason"] == "Forbidden"
    assert forbidden["level"] == "Metadata"
    assert unauthorized["stage"] == "ResponseStarted"
    assert unauthorized["responseStatus"]["code"] == 401
    assert id_of(nobody) == unauthorized["auditID"]
    assert "wrong" not in str(unauthorized)


@pytest.mark.anyio
async def test_the_binding_that_allows_is_named_as_kubernetes_names_it() -> None:
    sink = MemoryLog()
    group = {"apiGroup": "rbac.authorization.k8s.io"}
    base = "/apis/rbac.authorization.k8s.io/v1/namespaces/default/"
    async with world(**audited(sink, ENDS)) as w:
        await w.ok("POST", base + "rolebindings", {
            "metadata": {"name": "readers"},
            "roleRef": {**group, "kind": "ClusterRole", "name": "view"},
            "subjects": [{**group, "kind": "Group", "name": "dev"}],
        })  # fmt: skip
        await w.ok("GET", MAPS, user="ann", groups=("dev",))
        (event,) = events(sink, "ann")
    assert event["annotations"]["authorization.k8s.io/reason"] == (
        'RBAC: allowed by RoleBinding "readers/default" of ClusterRole "view" to Group "dev"'
    )


@pytest.mark.anyio
@pytest.mark.parametrize("kinds", [("User", "Group"), ("Group", "User")])
async def test_the_first_of_several_bindings_that_allow_is_named(kinds) -> None:
    sink = MemoryLog()
    group = {"apiGroup": "rbac.authorization.k8s.io"}
    async with world(**audited(sink, ENDS)) as w:
        for name, kind in zip("ab", kinds, strict=True):
            await w.ok("POST", "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", {
                "metadata": {"name": name},
                "roleRef": {**group, "kind": "ClusterRole", "name": "view"},
                "subjects": [{**group, "kind": kind, "name": each} for each in ("bob", "ann")],
            })  # fmt: skip
        await w.ok("GET", MAPS, user="ann", groups=("ann",))
        (event,) = events(sink, "ann")
    reason = event["annotations"]["authorization.k8s.io/reason"]
    assert reason.endswith(f'"a" of ClusterRole "view" to {kinds[0]} "ann"')


@pytest.mark.anyio
async def test_who_is_impersonated_stands_beside_who_asks() -> None:
    sink = MemoryLog()
    async with world(**audited(sink, ENDS)) as w:
        await get(w, MAPS, authorization="Bearer tok-root", impersonate_user="ann")
        (event,) = events(sink, "root")
    assert event["impersonatedUser"] == {"username": "ann", "groups": ["system:authenticated"]}


@pytest.mark.anyio
async def test_a_watch_is_on_record_when_it_starts_and_when_it_ends() -> None:
    sink = MemoryLog()
    async with world(**audited(sink, ENDS)) as w:
        async with w.watch(MAPS, {}):
            await anyio.sleep(1)
            assert [event["stage"] for event in events(sink)] == ["ResponseStarted"]
        await anyio.sleep(20)
        started, complete = events(sink)
    assert (started["verb"], complete["stage"]) == ("watch", "ResponseComplete")
    assert complete["stageTimestamp"] > started["stageTimestamp"]
    assert "responseObject" not in complete


@pytest.mark.anyio
async def test_nothing_secret_is_ever_on_record_whatever_the_policy_and_the_refusal() -> None:
    sink = MemoryLog()
    review = "/apis/authentication.k8s.io/v1/tokenreviews"
    account = "/api/v1/namespaces/default/serviceaccounts/sa/token"
    key = encode_key(create_key(Random(1).randbytes))
    async with world(service_account_key_pem=key, **audited(sink)) as w:
        for body in (
            {"metadata": {"name": "s"}, "stringData": {"key": "hunter2"}},
            {"metadata": {"name": "t"}, "stringData": {"key": ["hunter2"]}},
            {"metadata": {"name": "u"}, "data": {"key": "hunter2!"}},
            {"metadata": {"name": "v"}, "stringData": {"a b hunter2": "x"}},
            {"metadata": {"name": "hunter2 "}, "stringData": {}},
        ):
            await w.ask("POST", SECRETS, body)
        await w.ok("POST", MAPS, config_map("m", key="hunter2"))
        await w.ok("POST", review, {"spec": {"token": "hunter2"}})
        await w.ask("PATCH", f"{SECRETS}/s", b'{"stringData": {"key": "hunter2"}}',
                    content_type="application/merge-patch+json")  # fmt: skip
        await w.ok("POST", account.removesuffix("/sa/token"), {"metadata": {"name": "sa"}})
        issued = await w.ask("POST", account, {"spec": {}})
        for path in (SECRETS, f"{SECRETS}/s", MAPS):
            await w.ok("GET", path)
        found = events(sink)
    text = b"".join(sink.lines)
    assert issued.status == 201
    assert issued.body["status"]["token"].encode() not in text
    assert b"aHVudGVyMg" not in text
    assert not [e for e in found if "hunter2" in str({**e, "objectRef": None})], found
    assert {e["level"] for e in found if e["objectRef"]["resource"] != "serviceaccounts"} == {
        "Metadata"
    }


@pytest.mark.anyio
async def test_a_bug_is_on_record_as_panic_and_a_secret_in_it_nowhere(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    sink = MemoryLog()

    said = "hunter2"

    def broken(*args: Any, **options: Any) -> Any:
        raise LookupError(said)

    async with world(**audited(sink, ENDS)) as w:
        monkeypatch.setattr(creation, "decode_object", broken)
        with caplog.at_level(logging.ERROR):
            await w.ask("POST", PODS, pod("p"))
            assert "hunter2" in caplog.text
            caplog.clear()
            await w.ask("POST", SECRETS, {"metadata": {"name": "s"}})
        of_pod, of_secret = events(sink)
    assert (of_pod["stage"], of_pod["responseStatus"]["code"]) == ("Panic", 500)
    assert of_secret["stage"] == "Panic"
    assert "LookupError" in caplog.text
    assert "hunter2" not in caplog.text + str(of_secret)


@pytest.mark.anyio
async def test_a_request_that_is_cut_off_ends_on_record() -> None:
    sink = MemoryLog()
    async with world(**audited(sink, ENDS)) as w:
        with anyio.CancelScope() as client:
            client.cancel()
            body = Blob(orjson.dumps(pod("p")))
            asked = ApiRequest("POST", PODS, body=body, user="cut", groups=("system:masters",))
            await handle(w.server, to_request(asked))
        await anyio.sleep(1)
        (event,) = events(sink, "cut")
    assert event["stage"] == "ResponseComplete"
    assert event["responseStatus"]["message"] == "Connection closed early"


@pytest.mark.anyio
async def test_levels_say_how_much_and_managed_fields_may_be_left_out() -> None:
    policy = HEAD + (
        b"omitStages: [RequestReceived]\nomitManagedFields: true\nrules:\n"
        b"- {level: None, verbs: [list]}\n- {level: Metadata, verbs: [delete]}\n"
        b"- {level: Request, verbs: [patch]}\n- {level: RequestResponse}\n"
    )
    sink = MemoryLog()
    fields = [{"manager": "x", "operation": "Update"}]
    async with world(**audited(sink, policy)) as w:
        await w.ok("POST", PODS, pod("p", managedFields=fields))
        await w.ok("GET", PODS)
        await w.ok("PATCH", f"{PODS}/p", {"metadata": {"labels": {"a": "b"}}},
                   content_type="application/merge-patch+json")  # fmt: skip
        await w.ok("DELETE", f"{PODS}/p")
        created, patched, deleted = events(sink)
    assert "managedFields" not in created["requestObject"]["metadata"]
    assert "managedFields" not in created["responseObject"]["metadata"]
    assert patched["requestObject"] == {"metadata": {"labels": {"a": "b"}}}
    assert "responseObject" not in patched
    assert "requestObject" not in deleted
    assert "responseObject" not in deleted


@pytest.mark.anyio
async def test_without_auditing_no_answer_has_an_id() -> None:
    async with world() as w:
        assert id_of(await get(w, "/version")) == ""


@pytest.mark.anyio
@pytest.mark.parametrize("media", ["application/json", "application/yaml", MEDIA_TYPE])
@pytest.mark.parametrize("level", ["Metadata", "RequestResponse"])
async def test_what_is_on_record_does_not_depend_on_the_syntax_of_the_answer(
    media: str, level: str
) -> None:
    sink = MemoryLog()
    async with world(**audited(sink, ENDS.replace(b"RequestResponse", level.encode()))) as w:
        await w.ok("POST", ENDPOINTS, {"metadata": {"name": "m"}})
        for method, path in (("GET", "/m"), ("GET", ""), ("GET", "/none"), ("DELETE", "/m")):
            asked = Exchange(method, ENDPOINTS + path, headers=[(b"accept", media.encode())])
            await asked.run(create_app(w.server))
            assert dict(asked.headers)[b"content-type"] == media.encode()
        _, one, all_, missing, deleted = events(sink)
    assert missing["responseStatus"]["message"] == 'endpoints "none" not found'
    assert deleted["responseStatus"]["status"] == "Success"
    if level == "RequestResponse":
        assert one["responseObject"]["metadata"]["name"] == "m"
        assert "m" in [each["metadata"]["name"] for each in all_["responseObject"]["items"]]


@pytest.mark.anyio
async def test_a_large_body_is_not_read_for_the_log_on_the_loop(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    sink, threads, decode = MemoryLog(), [], auditing.decode_yaml

    def noted(body: Any) -> Any:
        threads.append(threading.current_thread())
        return decode(body)

    monkeypatch.setattr(auditing, "decode_yaml", noted)
    monkeypatch.setattr(decoding, "decode_yaml", noted)
    body = b"metadata: {name: m, annotations: {a: %b}}" % (b"x" * 100_000)
    headers = [(name, b"application/yaml") for name in (b"content-type", b"accept")]
    async with world(**audited(sink, ENDS)) as w:
        await Exchange("POST", ENDPOINTS, body, headers=headers).run(create_app(w.server))
        [event] = events(sink)
    for told in ("requestObject", "responseObject"):
        assert len(event[told]["metadata"]["annotations"]["a"]) == 100_000
    assert [each is threading.current_thread() for each in threads] == [False] * 3


@pytest.mark.anyio
async def test_a_body_of_any_shape_is_on_record_without_its_managed_fields() -> None:
    sink = MemoryLog()
    async with world(**audited(sink, ENDS + b"\nomitManagedFields: true")) as w:
        await Exchange("POST", ENDPOINTS, b'{"items": 1, "metadata": 2}').run(create_app(w.server))
        [event] = events(sink)
    assert (event["requestObject"]["items"], event["responseStatus"]["code"]) == (1, 400)


@pytest.mark.anyio
async def test_of_very_many_proxies_the_nearest_are_on_record() -> None:
    sink, said = MemoryLog(), [f"10.0.{number // 256}.{number % 256}" for number in range(4000)]
    async with world(**audited(sink, ENDS)) as w:
        await get(w, "/version", authorization="Bearer tok-root", x_forwarded_for=",".join(said))
        [event] = events(sink, "root")
    assert event["sourceIPs"] == [*said[-63:], "10.1.2.3"]


@pytest.mark.anyio
async def test_a_long_user_agent_is_cut_short() -> None:
    sink = MemoryLog()
    async with world(**audited(sink, ENDS)) as w:
        await get(w, "/version", authorization="Bearer tok-root", user_agent="x" * 60_000)
        [event] = events(sink, "root")
    assert event["userAgent"] == "x" * 1024 + "...TRUNCATED"


@pytest.mark.anyio
async def test_a_secret_that_is_sent_to_the_wrong_path_is_not_on_record() -> None:
    sink = MemoryLog()
    secret = {"apiVersion": "v1", "kind": "Secret", "stringData": {"key": "hush"}}
    async with world(**audited(sink, ENDS)) as w:
        for body in (secret, {"apiVersion": "v1", "kind": "List", "items": [secret]}):
            assert (await w.ask("POST", PODS, body)).status == 400
        assert len(events(sink)) == 2
    assert b"hush" not in b"".join(sink.lines)


@pytest.mark.anyio
@pytest.mark.parametrize("accept", ["application/json", "application/yaml", MEDIA_TYPE])
async def test_a_long_list_is_on_record_without_its_items_and_never_whole(accept: str) -> None:
    sink = MemoryLog()
    async with world(**audited(sink, ENDS)) as w:
        for number in range(3):
            await w.ok("POST", PODS, pod(f"p{number}", annotations={"a": "x" * 100_000}))
        assert "responseObject" in events(sink)[-1]
        for method, path in (("GET", PODS), ("DELETE", PODS)):
            asked = ApiRequest(method, path, user="admin", groups=MASTERS, accept=accept)
            answer = await handle(w.server, to_request(asked))
            assert method == "DELETE" or isinstance(answer, ChunkedResponse)
            event = events(sink)[-1]
            assert "responseObject" not in event
            assert event["annotations"]["audit.k8s.io/truncated"] == "true"
            assert event["responseStatus"]["code"] == 200
        await w.ok("GET", PODS)
        assert events(sink)[-1]["responseObject"]["kind"] == "PodList"
        assert "audit.k8s.io/truncated" not in events(sink)[-1]["annotations"]
