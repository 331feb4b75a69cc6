"""``Cluster.always`` and ``Cluster.eventually``: conditions checked at every store revision."""

from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Any

import anyio

from kube_actors._base.invariants import InvariantViolation, Violation
from kube_actors.api import BUILTIN, Object
from kube_actors.client import ObjectTarget, describe_warnings, find_target, parse_condition
from kube_actors.cluster.running import RunningCluster

_DEFINITIONS = ("apiextensions.k8s.io", "customresourcedefinitions")
_FIRST_READ_S = 1.0
"""The time that the store gets to answer a check that does not wait."""

Condition = str | Callable[[Any], object]


class _Check:
    """A condition on API objects that ``always`` or ``eventually`` evaluates after each change.

    ``failure`` is the latest violation, or None while the condition holds.
    """

    def __init__(
        self, run: RunningCluster, name: str, target: ObjectTarget, condition: Condition
    ) -> None:
        self._run, self._name, self._target = run, name, target
        self._condition = parse_condition(condition)
        self.mirror = run.mirror()
        self.mirror.on_change = self._changed
        self.failure: Violation | None = self._violation(target.text, "the store does not respond")
        self._failing: Object | None = None
        self.held = anyio.Event()
        self.on_failure: Callable[[Violation], None] = lambda violation: None

    async def wait(self, timeout_s: float | None, advice: str = "") -> None:
        if timeout_s is not None and timeout_s <= 0:
            with anyio.move_on_after(_FIRST_READ_S):
                await self.mirror.changed()
        with anyio.move_on_after(timeout_s):
            await self.held.wait()
        if not self.held.is_set() and self.failure is not None:
            objects = self._of_kind()
            matched = next(filter(self._target.matches, objects), None)
            hint = self._condition.hint(matched) if matched else self._target.hint(objects)
            text = f"not met within {timeout_s:g} s{advice}: {self.failure.text}"
            text += self._warnings(text) + hint
            raise InvariantViolation(self._violation(self.failure.object, text))

    def _warnings(self, said: str) -> str:
        stored = self.mirror.resources
        objects = (obj for each in stored.values() for obj in each.values())
        known = {obj["metadata"].get("uid"): obj for obj in objects}
        events = stored.get(("", "events"), {}).values()
        return describe_warnings(self._target, self._failing, events, known, said)

    def _violation(self, obj: str, text: str) -> Violation:
        faults = self._run.faults.suspects()
        return Violation(self._name, text, self._run.elapsed_s(), self.mirror.revision, obj, faults)

    def _of_kind(self) -> list[Object]:
        kind = self._target.kind
        return list(self.mirror.resources.get((kind.group, kind.plural), {}).values())

    def _check_stored(self) -> None:
        """Raise ValueError for a kind that the API serves from elsewhere than its own keys."""
        kind = self._target.kind
        if kind.definition is None:
            is_stored = "watch" in kind.verbs and BUILTIN.storage(kind).group == kind.group
        else:
            definitions = self.mirror.resources.get(_DEFINITIONS, {})
            is_stored = self.held.is_set() or ("", kind.group_resource) in definitions
        if not is_stored:
            raise ValueError(
                f"{self._name} follows the store, which has no {kind.group_resource}: use wait_for"
            )

    def _reason(self, obj: Object | None) -> str:
        if obj and self._condition.state and self.held.is_set():
            # A status stays in force until its controller has seen a newer spec.
            obj = obj | {"metadata": obj["metadata"] | {"generation": 0}}
        try:
            return self._condition.reason(obj)
        except AssertionError as error:
            return f"{self._condition.name} raises {error!r}"

    def _changed(self, plurals: set[str]) -> None:
        target = self._target
        if target.kind.plural not in plurals and self.held.is_set():
            return
        self._check_stored()
        matched: list[Object | None] = [*filter(target.matches, self._of_kind())] or [None]
        results = ((obj, self._reason(obj)) for obj in matched)
        obj, text = next((each for each in results if each[1]), (None, ""))
        name = target.name_of(obj) if obj else target.text
        self.failure, self._failing = self._violation(name, text) if text else None, obj
        if self.failure is None:
            self.held.set()
        elif self.held.is_set():
            self.on_failure(self.failure)


@asynccontextmanager
async def always(
    running: Callable[[], RunningCluster],
    target: str,
    condition: Condition,
    namespace: str | None,
    start_timeout_s: float | None,
) -> AsyncIterator[None]:
    """Check a condition while the block lasts; see ``Cluster.always``."""
    run, found = running(), list[Violation]()
    check = _Check(run, "always", await _find(run, target, namespace, condition), condition)
    try:
        async with check.mirror.following() as scope:

            def violated(violation: Violation) -> None:
                found.append(violation)
                scope.cancel()

            check.on_failure = violated
            await check.wait(start_timeout_s, ", so the block did not begin")
            yield
            await check.mirror.catch_up()
    except Exception, anyio.get_cancelled_exc_class():
        if not found:  # Otherwise a caller that catches this would never hear of the violation.
            raise
        raise InvariantViolation(found[0])  # noqa: B904
    if found:
        raise InvariantViolation(found[0])


async def eventually(
    run: RunningCluster,
    target: str,
    condition: Condition,
    namespace: str | None,
    timeout_s: float | None,
) -> None:
    """Wait until a condition holds; see ``Cluster.eventually``."""
    check = _Check(run, "eventually", await _find(run, target, namespace, condition), condition)
    async with check.mirror.following():
        await check.wait(timeout_s)


async def _find(
    run: RunningCluster, target: str, namespace: str | None, condition: Condition
) -> ObjectTarget:
    is_absent = parse_condition(condition).text == "delete"
    return await find_target(
        run.client, target, namespace, run.client.namespace, is_absent=is_absent
    )
