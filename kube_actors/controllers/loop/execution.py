"""Effect executor: sends a reconcile's effects to the API server and classifies errors.

Already deleted counts as success. A conflict or a taken name means a stale cache, so the key is
retried. Creates in a terminating namespace are dropped. Any other error is recorded, reported as an
event and retried with backoff. Writes are returned so that the loop can wait for its cache.
"""

from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from typing import Any, TypeGuard

import anyio
import orjson
from attrs import Factory, evolve

from kube_actors._base.frozen import define
from kube_actors.actor import ActorError, Blob
from kube_actors.api import BUILTIN, Object, StatusError, UnknownKind, errors, without_values
from kube_actors.api.manifest import load_json
from kube_actors.api.patches import json_patch, merge_patch
from kube_actors.client import ApiRequest, Client, status_of
from kube_actors.controllers.loop.controller import Failure
from kube_actors.controllers.loop.effects import (
    Announce,
    Count,
    Create,
    Delete,
    DeleteAll,
    Discover,
    Effect,
    Emit,
    Fail,
    Fetch,
    Independent,
    Look,
    Patch,
    Put,
    Question,
    Reference,
    Remember,
    RequeueAfter,
    Review,
    Survey,
    Together,
    Update,
    Write,
)
from kube_actors.controllers.loop.expectations import Written
from kube_actors.controllers.loop.informer_view import InformerView
from kube_actors.controllers.loop.records import controller_uid, resource_of

_APPLY = {"merge": merge_patch, "json": json_patch}
_RACES = ("Conflict", "AlreadyExists")
"""Status reasons that only mean a stale cache, so no Warning event is emitted for them."""
_FAILURES = (StatusError, ActorError, UnknownKind)
"""Errors that fail an effect. ``UnknownKind`` occurs if a kind was removed after discovery."""


Record = Callable[[Reference, str, str, str], None]
"""A non-blocking function that records an event: (object, type, reason, message)."""


@define
class Outcome:
    """The result of making the API calls (effects) that one reconcile returned.

    ``stale`` is true if a failure showed that the reconcile may have acted on outdated state.
    ``unconfirmed`` maps a new pod's name to the pod if it may have been created despite an error,
    and to None if the name is now known to be in use.
    """

    failures: list[Failure] = Factory(list)
    stale: bool = False
    written: list[Written] = Factory(list)
    answers: dict[Question, Any] = Factory(dict)
    requeue_after_s: float | None = None
    unconfirmed: dict[str, Object | None] = Factory(dict)

    @property
    def failure(self) -> Failure | None:
        """The first failure, with the later ones as its ``others``."""
        return evolve(self.failures[0], others=tuple(self.failures[1:])) if self.failures else None

    def wake_after(self, delay_s: float) -> None:
        """Request another reconcile of the same key after ``delay_s``; the shortest request
        wins.
        """
        if self.requeue_after_s is None or delay_s < self.requeue_after_s:
            self.requeue_after_s = delay_s


class Executor:
    """Executes lists of effects against the API server; safe for concurrent use."""

    def __init__(self, api: Client, record: Record, view: InformerView) -> None:
        self._api = api
        self._view = view
        self._record = record

    async def execute(self, effects: Sequence[Effect]) -> Outcome:
        """Execute effects in order, skipping those that depend on a failed one."""
        outcome = Outcome()
        await self._sequence(effects, outcome)
        return outcome

    async def _sequence(
        self, effects: Sequence[Effect], outcome: Outcome, *, skip: bool = False
    ) -> None:
        failed = len(outcome.failures)
        for effect in effects:
            skip = skip or outcome.stale or len(outcome.failures) > failed
            if isinstance(effect, RequeueAfter):
                outcome.wake_after(effect.delay_s)
            elif isinstance(effect, Independent):
                for branch in effect.branches:
                    await self._sequence(branch, outcome, skip=skip)
            elif skip or isinstance(effect, Remember):
                continue
            elif isinstance(effect, Emit):
                self._record(effect.regarding, effect.type, effect.reason, effect.message)
            elif isinstance(effect, Fail):
                outcome.failures.append(Failure("reconcile", "", "", effect.reason, effect.message))
            elif isinstance(effect, Together):
                await self._together(effect, outcome)
            elif isinstance(effect, Question):
                await self._ask(effect, outcome)
            else:
                await self._single(effect, outcome)

    async def _together(self, together: Together, outcome: Outcome) -> None:
        effects = together.effects
        size = 1 if together.slow_start else len(effects)
        done, failed = 0, len(outcome.failures)
        while done < len(effects) and len(outcome.failures) == failed:
            batch = effects[done : done + size]
            await self._batch(batch, together.at_most, outcome)
            done += len(batch)
            size *= 2

    async def _batch(
        self, batch: Sequence[Create | Patch | Delete], at_most: int, outcome: Outcome
    ) -> None:
        if len(batch) == 1:
            await self._single(batch[0], outcome)
            return
        left = iter(batch)

        async def work(left: Iterator[Create | Patch | Delete]) -> None:
            for effect in left:
                await self._single(effect, outcome)

        async with anyio.create_task_group() as group:
            for _ in range(min(at_most, len(batch))):
                group.start_soon(work, left)

    async def _ask(self, question: Question, outcome: Outcome) -> None:
        try:
            outcome.answers[question] = await self._answer(question)
        except _FAILURES as error:
            if _is_response(error) and getattr(question, "errors_ok", False):
                outcome.answers[question] = error
                return
            name = question.name if isinstance(question, Look) else ""
            self._failed(outcome, "get", question.kind, name, error)

    async def _answer(self, question: Question) -> Any:
        if isinstance(question, Discover):
            return await self._api.discover()
        if isinstance(question, Fetch):
            response = await self._api.raw(ApiRequest("GET", question.path, question.query))
            if response.status < 400:
                # An aggregated API server may serve this path and return invalid JSON.
                with suppress(orjson.JSONDecodeError):
                    return load_json(response.body)
            return status_of(response)
        if isinstance(question, Survey):
            found = await self._api.list(question.kind, question.namespace)
            return tuple(found.get("items") or ())
        if isinstance(question, Count):
            found = await self._api.list(question.kind, question.namespace, limit=1)
            rest = found["metadata"].get("remainingItemCount") or 0
            return len(found.get("items") or ()) + int(rest)
        if isinstance(question, Review):
            api_version, spec = "authorization.k8s.io/v1", orjson.loads(question.spec)
            review = {"apiVersion": api_version, "kind": question.kind, "spec": spec}
            answer = await self._api.create({**review, "metadata": {}})
            return bool(answer["status"].get("allowed"))
        return await self._look(question.kind, question.namespace, question.name)

    async def _look(self, kind: str, namespace: str, name: str) -> Object | None:
        # List by name, because several controller roles may list a kind but not get it.
        chosen = f"metadata.name={name}"
        found = await self._api.list(kind, namespace or None, field_selector=chosen)
        items: list[Object] = found["items"]
        return items[0] if items else None

    async def _single(self, effect: Write, outcome: Outcome) -> None:
        verb, kind, name = _described(effect)
        announce = getattr(effect, "announce", None)
        pod = effect.object if isinstance(effect, Create) and kind == "Pod" else None
        try:
            written = await self._write(effect)
        except _FAILURES as error:
            if pod and _reason(error) == "AlreadyExists":
                outcome.unconfirmed[name] = None
            elif pod and not (isinstance(error, StatusError) and error.code < 500):
                outcome.unconfirmed[name] = pod
            if _is_settled(effect, error):
                return
            if isinstance(effect, Patch) and effect.from_user and _is_response(error):
                error = evolve(error, message=without_values(error.message))
            if announce is not None and announce.failed_reason and _reason(error) not in _RACES:
                text = announce.failed_message.replace("{name}", name)
                text = text.replace("{error}", _text(error))
                self._record(announce.regarding, "Warning", announce.failed_reason, text)
            self._failed(outcome, verb, kind, name, error)
            return
        if pod:
            outcome.unconfirmed[name] = None
        if written is not None:
            outcome.written.append(written)
        elif isinstance(effect, Create):
            # The object already existed.
            return
        self._announce_done(announce, written.name if written is not None else name)

    def _announce_done(self, announce: Announce | None, name: str) -> None:
        if announce is not None and announce.done_reason:
            text = announce.done_message.replace("{name}", name)
            self._record(announce.regarding, "Normal", announce.done_reason, text)

    async def _write(self, effect: Write) -> Written | None:
        if isinstance(effect, Create):
            return await self._create(effect)
        if isinstance(effect, Patch):
            return _written(effect.kind, await self._patch(effect))
        if isinstance(effect, Delete):
            return await self._delete(effect)
        if isinstance(effect, Update):
            answer = await self._api.update(effect.object, subresource=effect.subresource)
            return _written(effect.object["kind"], answer)
        if isinstance(effect, Put):
            body = Blob(orjson.dumps(effect.object))
            response = await self._api.raw(ApiRequest("PUT", effect.path, body=body))
            if response.status >= 400:
                raise status_of(response)
            return None
        await self._api.delete_collection(effect.kind, effect.namespace or None)
        return None

    async def _patch(self, effect: Patch) -> Object:
        if effect.type == "apply":
            where = (effect.kind, effect.name, effect.body, effect.namespace or None)
            return await self._api.patch(*where, type="apply", manager=effect.manager, force=True)
        if not self._view.updated(effect.kind):
            return await self._api.patch(
                effect.kind,
                effect.name,
                effect.body,
                effect.namespace or None,
                type=effect.type,
                subresource=effect.subresource,
                validation="Strict" if effect.from_user else "Warn",
            )
        shown = self._view.shown(effect.kind, effect.namespace, effect.name)
        if shown is None:
            raise errors.not_found(BUILTIN.find(effect.kind), effect.name)
        # The cached object has a resourceVersion, so a concurrent write causes a conflict.
        new: Object = _APPLY[effect.type](shown, effect.body)
        return await self._api.update(new, subresource=effect.subresource)

    async def _create(self, effect: Create) -> Written | None:
        obj = effect.object
        try:
            return _written(obj["kind"], await self._api.create(obj), created=True)
        except StatusError as error:
            if error.reason != "AlreadyExists":
                raise
            if effect.exists_ok:
                return None
            if not controller_uid(obj):
                raise
            meta = obj["metadata"]
            there = await self._look(obj["kind"], meta.get("namespace", ""), meta["name"])
            if there is None or controller_uid(there) != controller_uid(obj):
                raise
            return _written(obj["kind"], there, created=True)

    async def _delete(self, effect: Delete) -> Written | None:
        answer = await self._api.delete(
            effect.kind,
            effect.name,
            effect.namespace or None,
            grace_period_s=effect.grace_period_s,
            propagation=effect.propagation or None,
            uid=effect.uid or None,
            resource_version=effect.resource_version or None,
        )
        meta = answer.get("metadata") or {}
        version = meta.get("resourceVersion") if meta.get("uid") else None
        plural = resource_of(effect.kind)
        where = (plural, effect.namespace, effect.name, effect.uid)
        return Written(*where, resource_version=int(version or 0), gone=True)

    def _failed(self, outcome: Outcome, verb: str, kind: str, name: str, error: Exception) -> None:
        outcome.failures.append(Failure(verb, kind, name, _reason(error), _text(error)))
        outcome.stale |= not _is_response(error) or error.reason == "Conflict"


def _written(kind: str, obj: Object, created: bool = False) -> Written:
    meta = obj["metadata"]
    return Written(
        resource_of(kind),
        meta.get("namespace", ""),
        meta["name"],
        meta.get("uid", ""),
        int(meta.get("resourceVersion") or 0),
        created=created,
    )


def _described(effect: Write) -> tuple[str, str, str]:
    """Return a write's verb, kind and name, for reporting a failure."""
    if isinstance(effect, Create):
        return "create", effect.object["kind"], effect.object["metadata"].get("name", "")
    if isinstance(effect, Update | Put):
        kind = effect.object.get("kind", "Namespace")
        return "update", kind, effect.object["metadata"]["name"]
    if isinstance(effect, DeleteAll):
        return "delete", effect.kind, ""
    return ("patch" if isinstance(effect, Patch) else "delete"), effect.kind, effect.name


def _is_settled(effect: Write, error: Exception) -> bool:
    """Check whether a write's error means that nothing is left to do, as with 404 on delete."""
    if not isinstance(error, StatusError):
        return False
    if isinstance(effect, Create):
        return any(cause.type == "NamespaceTerminating" for cause in error.causes)
    if isinstance(effect, Delete):
        # 409 with a uid precondition: another object has the name now, ours is gone.
        replaced = error.code == 409 and effect.uid != "" and effect.resource_version == ""
        return error.code == 404 or replaced
    if isinstance(effect, Patch):
        return error.code == 404 and effect.gone_ok
    return False


def _is_response(error: Exception) -> TypeGuard[StatusError]:
    return isinstance(error, StatusError) and not isinstance(error, ActorError)


def _reason(error: Exception) -> str:
    return error.reason if isinstance(error, StatusError) else type(error).__name__


def _text(error: Exception) -> str:
    return error.message if isinstance(error, StatusError) else str(error) or type(error).__name__
