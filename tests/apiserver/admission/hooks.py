"""Webhooks that answer as a test says, and an apiserver that asks them."""

from base64 import b64encode
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from typing import Any

import orjson

from tests.apiserver.webhooks.hooks import Site, webhook
from tests.apiserver.world import Answered, World, world

CONFIGURATIONS = "/apis/admissionregistration.k8s.io/v1/{}webhookconfigurations"
MAPS = "/api/v1/namespaces/default/configmaps"
Answer = Callable[[dict[str, Any]], Awaitable[Any]]


def rule(group: str = "", version: str = "v1", resource: str = "configmaps") -> dict[str, Any]:
    found = {"apiGroups": [group], "apiVersions": [version], "resources": [resource]}
    return {**found, "operations": ["*"]}


def reviewed(request: dict[str, Any], **more: Any) -> dict[str, Any]:
    kind = {"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview"}
    return {**kind, "response": {"uid": request["uid"], "allowed": True, **more}}


def saying(**more: Any) -> Answer:
    async def answer(request: dict[str, Any]) -> Any:
        return reviewed(request, **more)

    return answer


def refusing(**status: Any) -> Answer:
    return saying(allowed=False, status=status)


def patching(*operations: Any) -> Answer:
    patch = b64encode(orjson.dumps(operations)).decode()
    return saying(patch=patch, patchType="JSONPatch")


def setting(key: str, value: str) -> Answer:
    return patching({"op": "add", "path": f"/data/{key}", "value": value})


class Hooks:
    """One HTTPS server with a webhook at each path, and the apiserver that asks them."""

    def __init__(self, w: World, site: Site, answers: dict[str, Answer]) -> None:
        self.w = w
        self.site = site
        self.answers = answers

    @property
    def asked(self) -> str:
        """Who was asked, in that order; then that is forgotten."""
        names = " ".join(path.strip("/") for path in self.site.paths)
        self.site.paths.clear()
        return names

    @property
    def request(self) -> dict[str, Any]:
        """What was asked last."""
        request: dict[str, Any] = self.site.heard[-1]["request"]
        return request

    def hook(self, name: str, **more: Any) -> dict[str, Any]:
        found = {"name": f"{name}.example.com", "clientConfig": self.site.config(f"/{name}")}
        found |= {"rules": [rule()], "sideEffects": "None", "admissionReviewVersions": ["v1"]}
        return {**found, **more}

    async def register(self, sort: str, name: str, *hooks: dict[str, Any]) -> None:
        """Make a configuration, or another one of that name."""
        path = CONFIGURATIONS.format(sort)
        if (found := await self.w.ask("GET", f"{path}/{name}")).status == 404:
            await self.w.ok("POST", path, {"metadata": {"name": name}, "webhooks": hooks})
        else:
            await self.w.ok("PUT", f"{path}/{name}", found.body | {"webhooks": hooks})

    async def create(self, name: str, **options: Any) -> Answered:
        body = {"metadata": {"name": name}, "data": {"a": "1"}}
        return await self.w.ask("POST", MAPS, body, **options)


@asynccontextmanager
async def site(options: dict[str, Any] | None = None, /, **answers: Answer) -> AsyncIterator[Hooks]:
    sites: list[Site] = []

    async def answering(posted: dict[str, Any]) -> Any:
        return await answers[sites[0].paths[-1].strip("/")](posted["request"])

    async with world(**(options or {})) as w, webhook(answering) as here:
        sites.append(here)
        yield Hooks(w, here, answers)
