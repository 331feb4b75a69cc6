"""Records a running operator test: requests, store changes and the time of the last activity."""

import asyncio
import re
from base64 import b64decode
from collections import Counter
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress

import anyio
from attrs import evolve

from kube_actors.actor import ActorError
from kube_actors.api import Object
from kube_actors.apiserver.objects import PREFIX, decode_value, prefix_end, split_key
from kube_actors.debug import EVENTS, Traced
from kube_actors.operators.checks import failure
from kube_actors.operators.definition import OperatorTest
from kube_actors.operators.locks import lock_duration_s
from kube_actors.operators.record import (
    NOISE,
    WARNINGS,
    Change,
    Key,
    Moment,
    Record,
    Remark,
    is_write,
    redact_secret,
)
from kube_actors.store import Store
from kube_actors.store.messages import KeyValue, Watch

_WRITES_MAX, _READS_MAX, _COUNTED_S = 100, 1000, 10
"""Of one object in that time: more is a loop, whose end need not be waited for."""
_SECRET_MIN = 8
_NO_SECRET = re.compile(r"(user|name|namespace|host|database|db|type|\.crt|\.pub)$", re.IGNORECASE)
_AGAIN_S = 0.1
_NO_REVISION = -1


class Observer:
    """Writes one run's events into its ``Record``, and tracks the cluster's current objects.

    Attributes:
        state: The same as ``objects``, but with the values of Secrets hashed.
        step: The current step of the scenario. Changes are not recorded until it reaches 0.
        scenario: A cancel scope, cancelled when a violation makes it useless to continue.
        heal_faults: Ends the lasting faults, and returns whether there were any.
        latency_rules: The names of the API fault rules that only add delays to vary the ordering.
        changes: The number of recorded changes.
    """

    def __init__(self, test: OperatorTest, record: Record) -> None:
        self._test, self._record = test, record
        self.objects: dict[Key, Object] = {}
        self.state: dict[Key, Object] = {}
        self.supplied = record.supplied
        self.secrets: dict[str, str] = {}
        self.revision, self.step, self.changes = 1, -1, 0
        self.latency_rules: Collection[str] = ()
        self.scenario = anyio.CancelScope()
        self.heal_faults: Callable[[], bool] = bool
        self._began_s = self._counted_s = self.stirred_s = anyio.current_time()
        self._clock = asyncio.get_running_loop().time  # It is also read outside of tasks.
        self._outside: dict[str, dict[str, str]] = {}
        self._asked: Counter[str] = Counter()
        self._known: set[tuple[int, str]] = set()

    @property
    def elapsed_s(self) -> float:
        """The time since the run began, on the cluster's clock."""
        return anyio.current_time() - self._began_s

    def violate(self, invariant: str, text: str) -> None:
        """Record a violation, and end the scenario unless it is only a warning.

        Does nothing if ``text`` is empty or the test has disabled ``invariant``.
        """
        if text and invariant not in self._test.without:
            if self._record.violations.keys() <= set(WARNINGS):
                self._record.violate(invariant, text)
            if invariant not in WARNINGS:
                self.scenario.cancel()

    def remark(self, who: str, text: str) -> None:
        """Record an event outside the API, such as a restart; ``who`` is its source."""
        self._note(Remark(who, text), stirs=True)

    def note(self, text: str) -> None:
        """Record a way in which this run differs from one on a real cluster."""
        self._note(Remark("note", text), stirs=False)

    def refused(self, target: str) -> None:
        """Record that the operator failed to connect to ``target``."""
        self._record.refusals.append((round(self._clock() - self._began_s, 4), target))

    def hear(self, line: Traced) -> None:
        """Record a request, a watch event or an injected fault."""
        if line.rule in self.latency_rules:
            return
        if anyio.current_time() > self._counted_s + _COUNTED_S * self._test.operator.pace:
            self._asked, self._counted_s = Counter(), anyio.current_time()
        # To ask the same again and again in vain is what a timer does: that disturbs no rest.
        asked = bool(line.code) and line.resource not in NOISE
        new = asked and (self.step, line.about) not in self._known
        failed = is_write(line) and line.code >= (429 if line.verb == "create" else 409)
        late = bool(self.latency_rules) and line.event in EVENTS and line.resource not in NOISE
        self._note(evolve(line, user_agent=""), stirs=new or failed or late)
        if asked:
            self._known.add((self.step, line.about))
            self._asked[line.about] = times = self._asked[line.about] + 1
            if times == (_WRITES_MAX if is_write(line) else _READS_MAX):
                self.restless(f"`{line.about}` came {times} times within {_COUNTED_S} s")
                self._record.hot_loop = "quiescence" in self._record.violations
            elif failed and times >= _WRITES_MAX // 10:
                self.heal_faults()

    def restless(self, text: str) -> None:
        """Handle an operator that does not stop sending requests.

        Retrying is correct while a fault lasts, so active faults are healed. If there are none,
        ``text`` is reported as a violation of ``quiescence``.
        """
        if self.heal_faults():
            self._asked.clear()
        else:
            self.violate("quiescence", text)

    async def follow(self, store: Store) -> None:
        """Watch the store and record every change until cancelled, reconnecting if masters die."""
        while True:
            with suppress(ActorError):
                async with store.watch(
                    Watch(PREFIX, prefix_end(PREFIX), self.revision + 1)
                ) as news:
                    async for batch in news:
                        for event in batch.events:
                            self._changed(event.kv)
            await anyio.sleep(_AGAIN_S)

    def set_outside(self, resource: str, contents: Mapping[str, str]) -> None:
        """Replace the state of a resource of ``OUTSIDE_API`` with these contents, by name."""
        known, self._outside[resource] = self._outside.get(resource, {}), dict(contents)
        for name in sorted({name for name, _ in known.items() ^ contents.items()}):
            key = Key("", resource, "", name)
            before = self.state.pop(key, None)
            if name in contents:
                head = {"apiVersion": "", "kind": resource, "metadata": {"name": name}}
                self.state[key] = {**head, "content": contents[name]}
            self.changes += 1
            # A heartbeat file must not keep the operator from counting as quiescent.
            self._note(Change(_NO_REVISION, key, before, self.state.get(key)), stirs=False)

    def _changed(self, kv: KeyValue) -> None:
        self.revision = kv.mod_revision
        parts = split_key(kv.key)
        if parts is None:
            return
        key = self._record.revisions[str(kv.mod_revision)] = Key(*parts)
        before = self.state.pop(key, None)
        self.objects.pop(key, None)
        if kv.value:
            obj = self.objects[key] = decode_value(kv.value, 0)
            obj["metadata"].pop("managedFields", None)
            self.state[key] = self._hashed(key, obj) if key[:2] == ("", "secrets") else obj
            if key.resource not in NOISE and lock_duration_s(obj):
                del self.state[key]  # Like a Lease, it is renewed for ever and is no result.
                return
        if key.resource not in NOISE and (before or kv.value) and self.step >= 0:
            self.changes += 1
            self._note(Change(kv.mod_revision, key, before, self.state.get(key)), stirs=True)
            if self.step <= len(self._test.steps):
                self.violate("always", failure(self._test.always, self.objects, skip_unknown=True))

    def _hashed(self, key: Key, secret: Object) -> Object:
        for name, value in (secret.get("data") or {}).items():
            plain = b64decode(value).decode(errors="replace")
            if len(plain) >= _SECRET_MIN and not _NO_SECRET.search(name):
                self.secrets[plain] = self.secrets[value] = f"{name} of {key}"
        return redact_secret(secret, self._test.given, self._record.revisions)

    def _note(self, what: Traced | Change | Remark, *, stirs: bool) -> None:
        now_s = anyio.current_time()
        self._record.moments.append(Moment(round(now_s - self._began_s, 4), self.step, what))
        if stirs:
            self.stirred_s = now_s
