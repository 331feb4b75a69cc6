"""The simulated user of the operator: applies the setup, takes the steps and cleans up."""

import re
from collections.abc import Awaitable, Callable, Sized
from contextlib import nullcontext, suppress
from fnmatch import fnmatchcase
from functools import partial
from itertools import dropwhile
from typing import TypeVar

import anyio
import orjson

from kube_actors.actor import Blob
from kube_actors.api import Kind, Object, Propagation, StatusError, UnknownKind
from kube_actors.campaign.charts import is_webhook, pod_obstacles
from kube_actors.client import ApiRequest, Client, apply_all, parse_condition, split_target
from kube_actors.host import coarse_jumps, real_time_only
from kube_actors.operators.plan import (
    InvalidTest,
    OperatorTest,
    Step,
    StepRejected,
    has_custom_group,
)
from kube_actors.operators.record.events import Key
from kube_actors.operators.record.incidents import Incident, IncidentType
from kube_actors.operators.run.observer import Observer

_CLUSTER_ADMIN_ACCOUNT = """
{apiVersion: v1, kind: ServiceAccount, metadata: {name: operator, namespace: default}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: "kube-actors:operator"}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{kind: ServiceAccount, name: operator, namespace: default}]
"""
_TIMEOUT_S = 600.0
_START_S = 60.0
_WAIT_SETTLES = 5
_WEBHOOK_DOWN = re.compile("failed calling webhook|conversion webhook for .* failed")
_T = TypeVar("_T")
_TOKEN_REQUEST = Blob(b'{"spec": {"expirationSeconds": 31536000}}')


class User:
    """Performs a test's setup and steps through the API, as the operator's user would.

    ``applied`` holds the objects that the steps applied. ``deleted`` holds the objects whose
    deletion was requested, which are expected to disappear.
    """

    def __init__(
        self, client: Client, test: OperatorTest, observer: Observer, faults: Sized
    ) -> None:
        self._test = test
        self._observer = observer
        self._faults = faults
        self._client = client.with_timeouts(attempt_s=_TIMEOUT_S, retry_s=_TIMEOUT_S)
        self._defined: set[tuple[str, str]] = set()
        self._patched: set[Key] = set()
        self.applied: dict[Key, Kind] = {}
        self.deleted: set[Key] = set()
        self.pod_obstacles: list[str] = []

    @property
    def changed(self) -> set[str]:
        """The resources that the user's steps have changed so far."""
        return {key.resource for key in (*self.applied, *self._patched, *self.deleted)}

    async def prepare(self, *, tries_pod: bool) -> tuple[str, str]:
        """Apply the test's setup; return the operator's namespace and token. Raises InvalidTest."""
        test = self._test
        # The operator's pod is tried before the final webhooks, which need the operator.
        objects = list(dropwhile(is_webhook, reversed(test.setup.applied)))[::-1]
        await self.take(Step(test.setup.text, objects))
        if tries_pod and test.deployment and test.deployment.workload:
            self.pod_obstacles = await pod_obstacles(self._client, test.deployment.workload)
        await self.take(Step(test.setup.text, test.setup.applied[len(objects) :]))
        self.applied.clear()
        if not test.account:
            await self._client.apply("---" + _CLUSTER_ADMIN_ACCOUNT)
        namespace, name = (test.account or "default/operator").split("/")
        path = f"/api/v1/namespaces/{namespace}/serviceaccounts/{name}/token"
        response = await self._client.raw(ApiRequest("POST", path, body=_TOKEN_REQUEST))
        body = orjson.loads(response.body)
        if response.status >= 400:
            raise InvalidTest(f"account: {body['message']}: add the service account to the setup")
        return namespace, body["status"]["token"]

    async def take(self, step: Step) -> None:
        """Perform one step. Raises StepRejected, an InvalidTest, if the API rejects it."""
        try:
            for obj in step.applied:
                await self._apply(obj)
            for patch in step.patched:
                await self._patch(patch, step.subresource)
            if step.deleted:
                kind = (await self._client.discover()).find(step.deleted[0])
                # With faults, an object that the operator creates may not exist yet.
                tolerated = [StatusError] if self._faults else []
                with suppress(*tolerated):
                    _, name, namespace = step.deleted
                    key = _key(kind, name, namespace or self._test.namespace)
                    await self._delete(kind, next(iter(self._matching(key)), key), step.propagation)
            if step.wait_s:
                with coarse_jumps(step.stride_s) if step.stride_s else nullcontext():
                    await anyio.sleep(step.wait_s * self._test.operator.pace)
            if step.awaited:
                await self._wait_for(step.text, *step.awaited)
            if step.done:
                with real_time_only():
                    await step.done(self._client)
        except (StatusError, UnknownKind) as error:
            raise StepRejected(f"{step.text}: {error}") from None

    async def delete_applied(self, initial_keys: set[Key]) -> None:
        """Delete the objects that the steps created."""
        for key, kind in reversed(self.applied.items()):
            if key not in initial_keys:
                with suppress(StatusError):
                    await self._delete(kind, key)

    async def _wait_for(
        self, text: str, target: str, condition: str, namespace: str | None
    ) -> None:
        """Perform a step that waits for a condition, and record an incident if it times out."""
        # A fault that lasts until the next step would keep the condition from coming true.
        self._observer.heal_faults()
        timeout_s = _WAIT_SETTLES * self._test.settle_s * self._test.operator.pace
        namespace = namespace or self._test.namespace
        pulled_s = self._observer.pulled_s
        try:
            word, own, name, labels = split_target(target)
            namespace = own or namespace
            if "*" in name and not labels:
                pattern = _key((await self._client.discover()).find(word), name, namespace)
                with anyio.fail_after(timeout_s):
                    await self._wait_for_any(pattern, condition)
            else:
                await self._client.wait_for(
                    target, condition, timeout_s=timeout_s, namespace=namespace
                )
        except TimeoutError:
            if self._observer.pulled_s > pulled_s:
                await self._wait_for(text, target, condition, namespace)
                return
            self._observer.observe(Incident(IncidentType.STEP_TIMEOUT, text))
            await anyio.lowlevel.checkpoint()
        except ValueError as error:
            raise StepRejected(f"{text}: {error}") from None

    async def _wait_for_any(self, pattern: Key, condition: str) -> None:
        """Wait until a matching object meets the condition; for ``delete``, until none is left."""
        holds, objects = parse_condition(condition).holds, self._observer.objects
        while True:
            if any(holds(objects.get(key)) for key in self._matching(pattern) or [pattern]):
                return
            await anyio.sleep(self._test.operator.pace)

    def _matching(self, pattern: Key) -> list[Key]:
        """List the objects that match a name with ``*``: oldest first, terminating objects last."""
        ranked = sorted(
            ("deletionTimestamp" in obj["metadata"], obj["metadata"]["creationTimestamp"], key)
            for key, obj in self._observer.objects.items()
            if key[:3] == pattern[:3] and fnmatchcase(key.name, pattern.name)
        )
        return [key for _, _, key in ranked]

    async def _patch(self, patch: Object, subresource: str) -> None:
        """Apply a merge patch. In a run with faults, first wait until the patched object exists."""
        kind, metadata = await self._client.kind_of(patch), dict(patch["metadata"])
        key = _key(kind, metadata.pop("name"), metadata.pop("namespace", self._test.namespace))
        if self._faults and not self._matching(key):
            target = f"{kind.group_resource}/{key.name}"
            await self._wait_for(f"patch {target}", target, "create", key.namespace)
        key = next(iter(self._matching(key)), key)
        body = await self._with_owner_uids(patch | {"metadata": metadata}, key.namespace)
        request = partial(self._client.patch, kind, key.name, body, key.namespace or None)
        await self._retrying(partial(request, subresource=subresource, validation="Strict"))
        self._patched.add(key)

    async def _with_owner_uids(self, obj: Object, namespace: str) -> Object:
        """Fill in the UIDs that owner references leave out, since UIDs differ in every run."""
        metadata = obj.get("metadata") or {}
        references = []
        for reference in metadata.get("ownerReferences") or ():
            if "uid" not in reference and "name" in reference:
                kind = await self._client.kind_of(reference)
                key = _key(kind, reference["name"], metadata.get("namespace") or namespace)
                owner = await self._client.get(kind, key.name, key.namespace or None)
                reference = reference | {"uid": owner["metadata"]["uid"]}
            references.append(reference)
        return obj | {"metadata": metadata | {"ownerReferences": references}} if references else obj

    async def _await_definition(self, obj: Object) -> None:
        """Wait for the CRD of an object, which the operator may still be about to install."""
        observer = self._observer
        pace = self._test.operator.pace
        group_kind = obj["apiVersion"].partition("/")[0], obj["kind"]
        deadline_s = anyio.current_time() + self._test.settle_s * pace

        def is_installed() -> bool:
            return any(
                (crd["spec"]["group"], crd["spec"]["names"]["kind"]) == group_kind
                for key, crd in observer.objects.items()
                if key.resource == "customresourcedefinitions"
            )

        while group_kind not in self._defined and not is_installed():
            if anyio.current_time() > deadline_s:
                if self._faults:
                    observer.observe(Incident(IncidentType.CRD_ABSENT, obj["kind"]))
                return  # The API's error names the kind.
            observer.heal_faults()
            await anyio.sleep(pace)
        self._defined.add(group_kind)

    async def _apply(self, obj: Object) -> None:
        """Apply an object, and remember it for the clean-up.

        A custom resource first waits for its CRD, and a CRD is awaited until it is established.
        """
        if has_custom_group(obj):
            await self._await_definition(obj)
        obj = await self._with_owner_uids(obj, self._test.namespace)
        apply = partial(apply_all, self._client, obj, self._test.namespace)
        (stored,) = await self._retrying(apply)
        kind = await self._client.kind_of(obj)
        key = _key(kind, stored["metadata"]["name"], stored["metadata"].get("namespace"))
        self.applied[key] = kind
        self._observer.supplied.add(key)
        if kind.plural == "customresourcedefinitions":
            await self._client.wait_for(f"crd/{key.name}", "Established", timeout_s=_TIMEOUT_S)

    async def _delete(self, kind: Kind, key: Key, propagation: Propagation = "Background") -> None:
        delete = partial(self._client.delete, kind, key.name, key.namespace or None)
        await self._retrying(partial(delete, propagation=propagation))
        self.deleted.add(key)

    async def _retrying(self, request: Callable[[], Awaitable[_T]]) -> _T:
        """Retry a request while a webhook is down, healing any faults that may keep it down."""
        pace = self._test.operator.pace
        deadline_s = anyio.current_time() + (_START_S + self._test.settle_s) * pace
        while True:
            try:
                return await request()
            except StatusError as error:
                if self._observer.step < 0 or not _WEBHOOK_DOWN.search(error.message):
                    raise
                if anyio.current_time() > deadline_s:
                    self._observer.observe(Incident(IncidentType.WEBHOOK_DOWN, error.message))
                    await anyio.lowlevel.checkpoint()
                    raise
            self._observer.heal_faults()
            await anyio.sleep(pace)


def _key(kind: Kind, name: str, namespace: str | None) -> Key:
    return Key(kind.group, kind.plural, (namespace or "default") if kind.namespaced else "", name)
