"""Webhooks that judge and change what is written: who is asked, and what becomes of each answer."""

import random
import sys
import time
from base64 import b64encode
from pathlib import Path
from typing import Any

import anyio
import orjson
import pytest

from kube_actors.apiserver.audit import AuditConfig, MemoryLog, read_policy
from kube_actors.apiserver.auth import create_authority, issue_server
from tests.apiserver.admission.hooks import (
    CONFIGURATIONS,
    MAPS,
    Answer,
    patching,
    refusing,
    reviewed,
    rule,
    saying,
    setting,
    site,
)
from tests.apiserver.world import World

pytestmark = [pytest.mark.anyio, pytest.mark.real_time]
PROGRAM = Path(__file__).with_name("labelling_hook.py")
SCALERS = "/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers"


async def test_a_webhook_is_told_of_a_write_and_may_refuse_it() -> None:
    async with site(judge=refusing(message="not today", code=418, reason="Teapot")) as h:
        await h.register("validating", "all", h.hook("judge"))
        answered = await h.create("a", query={"fieldManager": "me"})
        assert (answered.status, answered.body["reason"]) == (418, "Teapot")
        text = 'admission webhook "judge.example.com" denied the request: not today'
        assert answered.body["message"] == text
        request = h.request
        assert request.pop("uid")
        assert request.pop("object")["data"] == {"a": "1"}
        kind = {"group": "", "version": "v1", "kind": "ConfigMap"}
        resource = {"group": "", "version": "v1", "resource": "configmaps"}
        options = {"kind": "CreateOptions", "apiVersion": "meta.k8s.io/v1", "fieldManager": "me"}
        groups = ["system:masters", "system:authenticated"]
        assert request == {
            "kind": kind,
            "resource": resource,
            "requestKind": kind,
            "requestResource": resource,
            "name": "a",
            "namespace": "default",
            "operation": "CREATE",
            "userInfo": {"username": "admin", "groups": groups},
            "oldObject": None,
            "dryRun": False,
            "options": options,
        }
        h.answers["judge"] = refusing()
        body = (await h.create("a")).body
        assert (body["code"], body["message"]) == (
            400,
            'admission webhook "judge.example.com" denied the request without explanation',
        )
        h.answers["judge"] = saying(warnings=["mind the gap"])
        assert (await h.create("a")).warnings == ("mind the gap",)
        # What it refuses to delete stays.
        h.answers["judge"] = refusing(message="mine")
        assert (await h.w.ask("DELETE", f"{MAPS}/a")).status == 400
        assert (h.request["operation"], h.request["object"]) == ("DELETE", None)
        assert h.request["oldObject"]["data"] == {"a": "1"}
        await h.w.ok("GET", f"{MAPS}/a")


async def hanging(request: dict[str, Any]) -> Any:
    await anyio.sleep_forever()


def raw(status: int, body: bytes) -> Answer:
    async def answer(request: dict[str, Any]) -> Any:
        return status, body

    return answer


async def without_kind(request: dict[str, Any]) -> Any:
    return {"response": {"uid": request["uid"], "allowed": True}}


CALL = "failed to call webhook: "
REVIEW = "received invalid webhook response: "
RUBBISH: dict[str, tuple[Answer, str]] = {
    "is silent": (hanging, '?timeout=1s": context deadline exceeded'),
    "fails": (raw(500, b"oops"), f"{CALL}an error on the server"),
    "says no JSON": (raw(200, b"<html>"), f"{CALL}couldn't get version/kind; json parse error"),
    "says a list": (raw(200, b"[]"), f"{CALL}couldn't get version/kind; json parse error"),
    "says nothing": (raw(200, b"{}"), f"{REVIEW}webhook response was absent"),
    "says odd things": (saying(allowed="yes"), f"{CALL}json: cannot unmarshal string"),
    "has an odd status": (refusing(code="x"), f"{CALL}"),
    "means another": (saying(uid="x"), f"{REVIEW}expected response.uid="),
    "has no kind": (
        without_kind,
        f"{REVIEW}expected webhook response of admission.k8s.io/v1, Kind=AdmissionReview, "
        "got /, Kind=",
    ),
    "patches": (setting("b", "2"), f"{REVIEW}validating webhook may not return response.patch"),
}


async def test_a_webhook_that_talks_rubbish_counts_by_its_failure_policy() -> None:
    async with site() as h:
        for policy in ("Fail", "Ignore"):
            hook = h.hook("judge", failurePolicy=policy, timeoutSeconds=1)
            await h.register("validating", "all", hook)
            for number, (name, (answer, text)) in enumerate(RUBBISH.items()):
                h.answers["judge"] = answer
                answered = await h.create(f"map-{number}")
                if policy == "Ignore":
                    assert answered.status == 201, (name, answered.body)
                    continue
                assert (answered.status, answered.body["reason"]) == (500, "InternalError"), name
                start = 'Internal error occurred: failed calling webhook "judge.example.com": '
                assert answered.body["message"].startswith(start), name
                assert text in answered.body["message"], (name, answered.body["message"])


async def test_webhooks_change_an_object_in_turn_and_see_what_others_made_of_it() -> None:
    async with site(one=setting("b", "1"), two=setting("c", "2"), judge=saying()) as h:
        # In the order of the configurations' names.
        await h.register("mutating", "b", h.hook("two"))
        await h.register("mutating", "a", h.hook("one", reinvocationPolicy="IfNeeded"))
        await h.register("validating", "c", h.hook("judge"))
        made = await h.create("a")
        assert made.body["data"] == {"a": "1", "b": "1", "c": "2"}
        assert h.asked == "one two one judge"
        assert h.request["object"]["data"] == made.body["data"]
        # Who changes nothing makes nobody look again.
        h.answers["two"] = saying()
        await h.create("b")
        assert h.asked == "one two judge"
        made = await h.w.ok("PUT", f"{MAPS}/b", {"metadata": {"name": "b"}, "data": {"z": ""}})
        assert made["data"] == {"z": "", "b": "1"}
        assert h.request["oldObject"]["data"] == {"a": "1", "b": "1"}


@pytest.mark.parametrize("level", ["Metadata", "Request"])
async def test_the_audit_log_says_what_webhooks_did(level: str) -> None:
    sink = MemoryLog()
    policy = f"apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{{level: {level}}}]"
    audit = AuditConfig(policy=read_policy(policy.encode()), sink=sink)
    judge = saying(auditAnnotations={"why": "so", "no key": "x"})
    label = {"op": "add", "path": "/metadata/labels", "value": {"a": "b"}}
    async with site({"audit": audit}, one=patching(label), judge=judge) as h:
        # Of a ConfigMap no body is logged.
        rules = [rule(resource="limitranges")]
        await h.register("mutating", "a", h.hook("one", rules=rules))
        gone = h.hook("gone", clientConfig={"url": "https://127.0.0.1:1/"}, failurePolicy="Ignore")
        hooks = [{**each, "rules": rules} for each in (h.hook("judge"), gone)]
        await h.register("validating", "b", *hooks)
        await h.w.ok("POST", MAPS.replace("configmaps", "limitranges"), {"metadata": {"name": "a"}})
    found = orjson.loads(sink.lines[-1])["annotations"]
    who, place = '"configuration":"a","webhook":"one.example.com"', "round_0_index_0"
    patch = f'{{{who},"patch":{orjson.dumps([label]).decode()},"patchType":"JSONPatch"}}'
    expected = {
        f"mutation.webhook.admission.k8s.io/{place}": f'{{{who},"mutated":true}}',
        "judge.example.com/why": "so",
        "failed-open.validating.webhook.admission.k8s.io/round_0_index_1": "gone.example.com",
    }
    if level == "Request":
        expected[f"patch.webhook.admission.k8s.io/{place}"] = patch
    assert {key: found[key] for key in found if not key.startswith("authorization")} == expected


async def test_what_cannot_be_patched_is_refused_whatever_the_policy() -> None:
    broken = {
        "missing": ({"op": "remove", "path": "/data/x"}, "x"),
        "kind": ({"op": "replace", "path": "/kind", "value": "Pod"}, "apiVersion or kind"),
        "type": ({"op": "replace", "path": "/data", "value": [1]}, "cannot"),
        "elsewhere": ({"op": "add", "path": "/metadata/namespace", "value": "x"}, "namespace"),
    }
    async with site() as h:
        await h.register("mutating", "a", h.hook("one", failurePolicy="Ignore"))
        for name, (operation, text) in broken.items():
            h.answers["one"] = patching(operation)
            answered = await h.create(name)
            assert answered.status in (400, 500), (name, answered.body)
            assert text in answered.body["message"], name
        h.answers["one"] = saying(patch=b64encode(b"no").decode(), patchType="JSONPatch")
        assert (await h.create("undecodable")).status == 201


async def test_only_those_are_asked_whom_it_concerns() -> None:
    async with site(judge=refusing(message="no")) as h:

        async def concerns(made: dict[str, Any], **more: Any) -> bool:
            await h.register("validating", "all", h.hook("judge", **more))
            answered = await h.w.ask("POST", MAPS, made, query={"dryRun": "All"})
            assert answered.status in (201, 400), answered.body
            return answered.status == 400

        red = {"metadata": {"name": "a", "labels": {"colour": "red"}}}
        selector = {"matchLabels": {"colour": "red"}}
        assert await concerns(red, objectSelector=selector)
        assert h.request["dryRun"] is True
        assert not await concerns({"metadata": {"name": "a"}}, objectSelector=selector)
        assert not await concerns(red, namespaceSelector=selector)
        assert not await concerns(red, rules=[rule(resource="secrets")])
        condition = {"name": "named", "expression": "object.metadata.name == 'a'"}
        assert await concerns(red, matchConditions=[condition])
        assert not await concerns({"metadata": {"name": "b"}}, matchConditions=[condition])
        odd = {"name": "odd", "expression": "object.spec.size > 3"}
        await h.register("validating", "all", h.hook("judge", matchConditions=[odd]))
        assert (await h.create("a")).status == 403
        # Who refuses everything can be taken away again.
        every = {**rule("*", "*", "*/*"), "operations": ["*"]}
        await h.register("validating", "all", h.hook("judge", rules=[every]))
        assert (await h.create("a")).status == 400
        await h.w.ok("DELETE", f"{CONFIGURATIONS.format('validating')}/all")
        assert (await h.create("a")).status == 201


async def test_a_webhook_sees_the_version_that_it_knows() -> None:
    size = {"op": "replace", "path": "/spec/maxReplicas", "value": 7}
    async with site(one=patching(size)) as h:
        rules = [rule("autoscaling", "v1", "horizontalpodautoscalers")]
        await h.register("mutating", "a", h.hook("one", rules=rules))
        target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
        spec = {"scaleTargetRef": target, "maxReplicas": 3}
        made = await h.w.ok("POST", SCALERS, {"metadata": {"name": "a"}, "spec": spec})
        assert (made["apiVersion"], made["spec"]["maxReplicas"]) == ("autoscaling/v2", 7)
        assert h.request["object"]["apiVersion"] == "autoscaling/v1"
        assert h.request["resource"]["version"] == "v1"
        assert h.request["requestResource"]["version"] == "v2"
        await h.register("mutating", "a", h.hook("one", rules=rules, matchPolicy="Exact"))
        made = await h.w.ok("POST", SCALERS, {"metadata": {"name": "b"}, "spec": spec})
        assert made["spec"]["maxReplicas"] == 3


async def test_a_webhook_changes_a_scale_and_sees_the_one_before() -> None:
    async with site(one=patching({"op": "add", "path": "/spec/replicas", "value": 3})) as h:
        containers = [{"name": "c", "image": "i"}]
        template = {"metadata": {"labels": {"a": "b"}}, "spec": {"containers": containers}}
        spec = {"selector": {"matchLabels": {"a": "b"}}, "template": template, "replicas": 5}
        path = "/apis/apps/v1/namespaces/default/deployments"
        await h.w.ok("POST", path, {"metadata": {"name": "web"}, "spec": spec})
        rules = [rule("apps", "v1", "deployments/scale")]
        await h.register("mutating", "a", h.hook("one", rules=rules))
        scale = await h.w.ok("GET", f"{path}/web/scale")
        scale = await h.w.ok("PUT", f"{path}/web/scale", {**scale, "spec": {"replicas": 9}})
        assert scale["spec"] == {"replicas": 3}
        seen = [h.request[each] for each in ("object", "oldObject")]
        assert [each["spec"]["replicas"] for each in seen] == [9, 5]
        assert {each["kind"] for each in seen} == {"Scale"}
        assert (await h.w.ok("GET", f"{path}/web"))["spec"]["replicas"] == 3


async def test_a_webhook_that_calls_back_again_and_again_harms_nobody_else() -> None:
    async with site() as h:
        depth, deep, enough = 0, anyio.Event(), anyio.Event()

        async def again(request: dict[str, Any]) -> Any:
            nonlocal depth
            depth += 1
            if depth == 3:
                deep.set()
            if not enough.is_set():
                await h.create(f"{request['name']}-{depth}")
            return reviewed(request)

        h.answers["judge"] = again
        await h.register("validating", "all", h.hook("judge", timeoutSeconds=30))
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(h.create, "a")
            await deep.wait()
            secret = {"metadata": {"name": "other"}}
            await h.w.ok("POST", "/api/v1/namespaces/default/secrets", secret)
            enough.set()
        assert len((await h.w.ok("GET", MAPS))["items"]) == depth


@pytest.mark.system
async def test_a_program_of_its_own_labels_what_is_made(tmp_path: Path) -> None:
    entropy, now_s = random.Random(1).randbytes, time.time()
    authority = create_authority("hooks", now_s=now_s, entropy=entropy)
    service = "labels.default.svc"
    pair = issue_server(authority, "hook", [service], now_s=now_s, entropy=entropy)
    file = tmp_path / "pair.pem"
    file.write_bytes(pair.key_pem + pair.certificate_pem)
    command = [sys.executable, str(PROGRAM), str(file)]
    async with site() as h, await anyio.open_process(command, stderr=None) as process:
        try:
            assert process.stdout is not None
            port = int(await process.stdout.receive())
            await reachable(h.w, "labels", port)
            bundle = b64encode(authority.certificate_pem).decode()
            config = {"service": {"name": "labels", "namespace": "default"}, "caBundle": bundle}
            await h.register("mutating", "a", h.hook("labels", clientConfig=config))
            made = await h.create("a")
            assert made.body["metadata"]["labels"] == {"seen-by": "hook"}
        finally:
            process.kill()
        # Without its program the service refuses to connect, and the webhook fails closed.
        await process.wait()
        assert "connection refused" in (await h.create("b")).body["message"]


async def reachable(w: World, name: str, port: int) -> None:
    """Make a Service whose port 443 leads to ``port`` of this machine."""
    ports = [{"port": 443, "targetPort": port}]
    await w.ok(
        "POST",
        "/api/v1/namespaces/default/services",
        {"metadata": {"name": name}, "spec": {"ports": ports}},
    )
    labels = {"kubernetes.io/service-name": name}
    await w.ok(
        "POST",
        "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices",
        {
            "metadata": {"name": name, "labels": labels},
            "addressType": "IPv4",
            "endpoints": [{"addresses": ["127.0.0.1"], "conditions": {"ready": True}}],
            "ports": [{"port": port, "name": ""}],
        },
    )


async def test_admission_is_timed_by_step_and_by_plugin() -> None:
    async with site(judge=refusing()) as h:
        await h.register("validating", "all", h.hook("judge"))
        await h.create("a")
        text = h.w.server.metrics.exposition()
    refused = 'operation="CREATE",rejected="true",type="validate"} 1'
    assert f"apiserver_admission_step_admission_duration_seconds_count{{{refused}" in text
    plugin = 'name="ValidatingAdmissionWebhook"'
    assert f"_controller_admission_duration_seconds_count{{{plugin},{refused}" in text
