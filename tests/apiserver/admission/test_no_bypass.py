"""No way into the API leads round admission, and it is shown all that kube-apiserver shows it."""

from base64 import b64encode, encodebytes
from typing import Any

import orjson
import pytest

from kube_actors.api import BUILTIN, Release
from tests.apiserver.admission.hooks import MAPS, patching, refusing, rule, saying, site
from tests.apiserver.auth.test_tokens import ACCOUNTS, KEY
from tests.apiserver.world import PODS, pod

pytestmark = [pytest.mark.anyio, pytest.mark.real_time]
SPACE = "/api/v1/namespaces/default"
BINDING = {"metadata": {"name": "p"}, "target": {"name": "n"}}
ACCESS = {"spec": {"user": "u", "resourceAttributes": {"namespace": "default"}}}
WAYS: list[tuple[str, str, Any, str, str]] = [
    ("GET", f"{PODS}/p/proxy/a/b", None, "pods/proxy", "PodProxyOptions"),
    ("POST", f"{SPACE}/services/s:80/proxy/a", None, "services/proxy", "ServiceProxyOptions"),
    ("GET", "/api/v1/nodes/n/proxy/healthz", None, "nodes/proxy", "NodeProxyOptions"),
    ("POST", f"{SPACE}/bindings", BINDING, "bindings", "Binding"),
    ("POST", f"{PODS}/p/binding", BINDING, "pods/binding", "Binding"),
    (
        "POST",
        "/apis/authorization.k8s.io/v1/namespaces/default/localsubjectaccessreviews",
        ACCESS,
        "localsubjectaccessreviews",
        "LocalSubjectAccessReview",
    ),
]


@pytest.mark.parametrize(("method", "path", "body", "resource", "kind"), WAYS)
async def test_a_rule_for_the_resource_in_the_path_is_asked(
    method: str, path: str, body: Any, resource: str, kind: str
) -> None:
    async with site({"release": Release("1.36")}, judge=refusing(code=418)) as h:
        await h.register("validating", "a", h.hook("judge", rules=[rule("*", "*", resource)]))
        assert (await h.w.ask(method, path, body)).status == 418
        assert h.request["kind"]["kind"] == kind


async def test_since_1_37_no_webhook_is_asked_about_a_review() -> None:
    method, path, body, resource, _ = WAYS[-1]
    async with site(judge=refusing(code=418)) as h:
        await h.register("validating", "a", h.hook("judge", rules=[rule("*", "*", resource)]))
        assert (await h.w.ask(method, path, body)).status == 201


async def test_a_path_goes_on_behind_no_subresource_but_proxy() -> None:
    async with site() as h:
        await h.w.ok("POST", PODS, pod("p"))
        for name in set(BUILTIN.find("pods").subresources) - {"proxy"}:
            for method in ("GET", "POST", "PUT"):
                assert (await h.w.ask(method, f"{PODS}/p/{name}/x", {})).status == 404, name


async def test_it_sees_how_something_is_deleted() -> None:
    async with site(judge=refusing()) as h:
        await h.create("a")
        await h.register("validating", "a", h.hook("judge"))
        said = {"gracePeriodSeconds": 0, "propagationPolicy": "Orphan"}
        wanted = {"kind": "DeleteOptions", "apiVersion": "meta.k8s.io/v1", **said}
        await h.w.ask("DELETE", f"{MAPS}/a", said)
        assert h.request["options"] == wanted
        await h.w.ask("DELETE", MAPS, query={key: str(each) for key, each in said.items()})
        assert h.request["options"] == wanted


async def test_it_judges_what_the_server_has_filled_in() -> None:
    async with site({"service_account_key_pem": KEY}, judge=saying()) as h:
        await h.register("validating", "a", h.hook("judge", rules=[rule(resource="*/*")]))
        service = {"metadata": {"name": "s"}, "spec": {"ports": [{"port": 80}]}}
        made = await h.w.ok("POST", f"{SPACE}/services", service)
        assert h.request["object"]["spec"] == made["spec"]
        await h.w.ok("PUT", f"{SPACE}/services/s", service)
        assert h.request["object"]["spec"] == made["spec"]
        version = h.request["object"]["metadata"]["resourceVersion"]
        assert version == made["metadata"]["resourceVersion"]
        await h.w.ok("POST", ACCOUNTS, {"metadata": {"name": "robot"}})
        await h.w.ok("POST", f"{ACCOUNTS}/robot/token", {"spec": {}})
        assert h.request["object"]["spec"] == {"expirationSeconds": 3600}


@pytest.mark.parametrize(
    ("entry", "managers"),
    [
        ({}, ["me"]),
        ({"manager": "x", "operation": "Zap"}, ["me"]),
        ({"operation": "Update", "apiVersion": "v1", "fieldsType": "FieldsV1"}, []),
    ],
)
async def test_managers_that_a_webhook_spoils_are_not_stored(
    entry: dict[str, Any], managers: list[str]
) -> None:
    spoiling = patching({"op": "add", "path": "/metadata/managedFields", "value": [entry]})
    async with site(one=spoiling) as h:
        await h.register("mutating", "a", h.hook("one"))
        made = await h.create("a", query={"fieldManager": "me"})
        entries = made.body["metadata"].get("managedFields", ())
        assert [each["manager"] for each in entries] == managers
        assert len(made.warnings) == len(managers)


async def test_patches_are_read_as_go_reads_them() -> None:
    def patch(text: bytes) -> Any:
        return saying(patch=text.decode(), patchType="JSONPatch", warnings=[None, "", "a\nb", "c"])

    long = [{"op": "add", "path": "/data/b", "value": "b" * 80}, {"op": "remove", "path": "/kind"}]
    async with site(one=patch(encodebytes(orjson.dumps(long)))) as h:
        await h.register("mutating", "a", h.hook("one", failurePolicy="Ignore"))
        made = await h.create("a")
        assert (list(made.body["data"]), made.warnings) == (["a", "b"], ("c",))
        # What is no patch counts by the failure policy, one that does not apply never.
        for number, text in enumerate((b"{}", b'"x"', b"[1]")):
            h.answers["one"] = patch(b64encode(text))
            assert (await h.create(f"b{number}")).status == 201
        h.answers["one"] = patching({"op": "add", "path": "/metadata/labels/a", "value": "b"})
        said = 'add operation does not apply: doc is missing path: "/metadata/labels/a"'
        assert said in (await h.create("c")).body["message"]
        stale = {"op": "add", "path": "/metadata/resourceVersion", "value": "1"}
        h.answers["one"] = patching(stale)
        assert (await h.w.ask("PUT", f"{MAPS}/a", {"metadata": {"name": "a"}})).status == 409


async def test_any_certificate_of_a_bundle_is_a_root_and_comments_are_nothing() -> None:
    async with site(judge=refusing(code=418)) as h:
        bundle = "# Főtanúsítvány\n".encode() + h.site.certificate
        config = {**h.site.config("/judge/"), "caBundle": b64encode(bundle).decode()}
        await h.register("validating", "a", h.hook("judge", clientConfig=config))
        assert (await h.create("a")).status == 418
        assert h.site.paths == ["/judge"]


async def test_a_binding_gives_a_pod_no_label_that_it_could_not_be_given() -> None:
    async with site() as h:
        await h.w.ok("POST", PODS, pod("p"))
        labelled = {**BINDING, "metadata": {"name": "p", "labels": {"no key": "x"}}}
        assert (await h.w.ask("POST", f"{PODS}/p/binding", labelled)).status == 422
