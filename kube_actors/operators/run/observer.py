"""Records a running operator test: requests, store changes and the time of the last activity."""

import asyncio
import json
from base64 import b64decode, b64encode
from collections import Counter
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from typing import Any, Final

import anyio
from attrs import evolve

from kube_actors.actor import ActorError
from kube_actors.api import Object
from kube_actors.apiserver.objects import PREFIX, decode_value, prefix_end, split_key
from kube_actors.campaign.redaction import Redactor, current_redactor, is_plain_name, public_values
from kube_actors.faults import EVENTS, Traced
from kube_actors.operators.plan import OperatorTest, failure, first_failing
from kube_actors.operators.record.events import Change, Key, Moment, Remark
from kube_actors.operators.record.incidents import (
    HOT_LOOP_WINDOW_S,
    Incident,
    IncidentType,
    SecretValue,
)
from kube_actors.operators.record.record import (
    NOISE,
    OperatorRecord,
    is_write,
    line_digests,
    redact_secret,
)
from kube_actors.operators.runners.protocol import Output
from kube_actors.operators.runners.refusals import A_POD
from kube_actors.store import Store
from kube_actors.store.messages import KeyValue, Watch

_WRITES_MAX, _READS_MAX = 100, 1000
"""The repetitions of one request within a window that count as a hot loop, and end the run."""
_SECRET_MIN = 4
"""The shortest Secret value that is looked for in logs; shorter base64 may occur by chance."""
_RECONNECT_S = 0.1
_NO_REVISION = -1

_LEADER: Final = "control-plane.alpha.kubernetes.io/leader"


class Observer:
    """Writes one run's events into its ``OperatorRecord``, and tracks the current objects.

    Attributes:
        state: The same as ``objects``, but with the values of Secrets hashed.
        secrets: The values of Secrets, plain and in base64.
        step: The current step of the scenario. No changes are recorded during the set-up, before
            step 0.
        scenario: A cancel scope, cancelled once the judge decides that the run has failed.
        may_stop: Asks the judge about the latest incident.
        heal_faults: Ends the lasting faults, and returns whether there were any.
        latency_rules: The names of the API fault rules that only add delays to vary the ordering.
        changes: The number of recorded changes.
        last_activity_s: The time of the last activity, from which the quiet period is counted.
        pulled_s: The time spent pulling images so far, which does not count towards deadlines.
        last_work_s: The time of the last entry that is not about ``NOISE``, even if the entry is a
            repeat.
    """

    def __init__(self, test: OperatorTest, record: OperatorRecord) -> None:
        self._test = test
        self._record = record
        self.objects: dict[Key, Object] = {}
        self.state: dict[Key, Object] = {}
        self.supplied = record.supplied
        self.secrets: dict[str, SecretValue] = {}
        steps = (test.setup, *test.steps)
        self._secret_versions = [obj for step in steps for obj in (*step.applied, *step.patched)]
        self.revision = 1
        self.step = -1
        self.changes = 0
        self.pulled_s = 0.0
        self.latency_rules: Collection[str] = ()
        self.scenario = anyio.CancelScope()
        self.may_stop: Callable[[], bool] = lambda: False
        self.heal_faults: Callable[[], bool] = lambda: False
        self._began_s = self._window_start_s = self.last_activity_s = anyio.current_time()
        self._clock = asyncio.get_running_loop().time  # It is also read outside of tasks.
        self._outside: dict[str, dict[str, str]] = {}
        self._next_moment: anyio.Event | None = None
        self.last_work_s = self._began_s
        self._next_changes: dict[tuple[str, ...], anyio.Event] = {}
        self._request_counts: Counter[str] = Counter()
        self._seen_requests: set[tuple[int, str]] = set()

    @property
    def elapsed_s(self) -> float:
        """The time since the run began, on the cluster's clock."""
        return anyio.current_time() - self._began_s

    def clock(self) -> float:
        """Return the seconds since the run began; this also works outside an async task."""
        return self._clock() - self._began_s

    def set_elapsed(self, elapsed_s: float) -> None:
        """Set the run's elapsed time, to leave out the time spent paused at a checkpoint."""
        self._began_s = self._clock() - elapsed_s

    def next_change(self, *resources: str) -> anyio.Event:
        """Return an event that is set at the next change of an object of ``resources``."""
        return self._next_changes.setdefault(resources, anyio.Event())

    def next_moment(self) -> anyio.Event:
        """Return an event that is set when the next entry is added to the run's record."""
        self._next_moment = self._next_moment or anyio.Event()
        return self._next_moment

    def observe(self, incident: Incident) -> None:
        """Record an incident, and cancel the scenario if the incident fails the run."""
        add_incident(self._record, incident)
        if self.may_stop():
            self.scenario.cancel()

    def remark(self, remark: Remark) -> None:
        """Record an event outside the API, such as a restart of the operator.

        Any such event but a note counts as activity, which delays quiescence.
        """
        self._add_moment(remark, is_activity=remark.who != "note")

    def note(self, text: str) -> None:
        """Record how this run differs from a run on a real cluster."""
        self.remark(Remark("note", text))

    def refused(self, target: str) -> None:
        """Record that the operator failed to connect to ``target``."""
        if target == A_POD:
            self._record.pod_refusals.append(round(self.clock(), 4))
        else:
            self._record.refusals.append((round(self.clock(), 4), target))

    def on_request(self, line: Traced) -> None:
        """Record a request, a watch event or an injected fault."""
        if line.rule in self.latency_rules:
            return
        if (
            anyio.current_time()
            > self._window_start_s + HOT_LOOP_WINDOW_S * self._test.operator.pace
        ):
            self._request_counts = Counter()
            self._window_start_s = anyio.current_time()
        # A repeated request is probably from a timer, so it does not prevent quiescence.
        is_request = bool(line.code) and line.resource not in NOISE
        is_new = is_request and (self.step, line.about) not in self._seen_requests
        failed = is_write(line) and line.code >= (429 if line.verb == "create" else 409)
        is_delayed_event = (
            bool(self.latency_rules) and line.event in EVENTS and line.resource not in NOISE
        )
        self._add_moment(
            evolve(line, user_agent=""), is_activity=is_new or failed or is_delayed_event
        )
        if is_request:
            self._seen_requests.add((self.step, line.about))
            self._request_counts[line.about] += 1
            times = self._request_counts[line.about]
            if times == (_WRITES_MAX if is_write(line) else _READS_MAX):
                self.on_not_quiescent(Incident(IncidentType.HOT_LOOP, line.about, times))
            elif failed and times >= _WRITES_MAX // 10:
                self.heal_faults()

    def on_not_quiescent(self, incident: Incident) -> None:
        """Handle an operator that does not stop sending requests.

        Retrying is correct while a fault lasts, so active faults are healed. If no fault is active,
        the ``incident`` is recorded.
        """
        if self.heal_faults():
            self._request_counts.clear()
        else:
            self.observe(incident)

    async def follow(self, store: Store) -> None:
        """Watch the store and record every change until cancelled, reconnecting if masters die."""
        while True:
            with suppress(ActorError):
                async with store.watch(
                    Watch(PREFIX, prefix_end(PREFIX), self.revision + 1)
                ) as batches:
                    async for batch in batches:
                        for event in batch.events:
                            self._record_change(event.kv)
            await anyio.sleep(_RECONNECT_S)

    def set_outside(self, resource: str, contents: Mapping[str, str]) -> None:
        """Record non-API state, such as volume files, as objects of the pseudo-``resource``."""
        previous = self._outside.get(resource, {})
        self._outside[resource] = dict(contents)
        for name in sorted({name for name, _ in previous.items() ^ contents.items()}):
            key = Key("", resource, "", name)
            before = self.state.pop(key, None)
            if name in contents:
                head = {"apiVersion": "", "kind": resource, "metadata": {"name": name}}
                self.state[key] = {**head, "content": contents[name]}
            self.changes += 1
            # A heartbeat file must not keep the operator from counting as quiescent.
            self._add_moment(
                Change(_NO_REVISION, key, before, self.state.get(key)), is_activity=False
            )

    def redactor(self) -> Redactor:
        """Return the redactor of the test's Secrets, and of all that the cluster has had so far."""
        objects = {**self._record.objects, **self.state}
        redactor = Redactor.of(reversed(self._secret_versions), objects.values())
        current_redactor().update(redactor)
        return redactor

    def public_secrets(self) -> dict[str, SecretValue]:
        """Return the Secret values that are not credentials, such as host names and public keys."""
        objects = {**self._record.objects, **self.state} if self.secrets else {}
        public = public_values([*self.secrets], [*objects.values()])
        for text, (name, key) in self.secrets.items():
            if is_plain_name(name, text, objects.get(key, {}).get("data") or ()):
                public.add(text)
        public |= {b64encode(text.encode()).decode() for text in public}
        return {text: value for text, value in self.secrets.items() if text in public}

    def _record_change(self, kv: KeyValue) -> None:
        """Apply a store event to the tracked objects, record it, and run the ``always`` checks.

        Changes during the set-up, to ``NOISE`` resources and to leader locks are not recorded.
        """
        self.revision = kv.mod_revision
        parts = split_key(kv.key)
        if parts is None:
            return
        key = self._record.revisions[str(kv.mod_revision)] = Key(*parts)
        for resources in list(self._next_changes):
            if key.resource in resources:
                self._next_changes.pop(resources).set()
        before = self.state.pop(key, None)
        self.objects.pop(key, None)
        if kv.value:
            obj = self.objects[key] = decode_value(kv.value, 0)
            obj["metadata"].pop("managedFields", None)
            self.state[key] = self._redact(key, obj) if key[:2] == ("", "secrets") else obj
            if key.resource not in NOISE and lock_duration_s(obj):
                del self.state[key]  # Like a Lease, it is renewed for ever and is no result.
                return
        if key.resource not in NOISE and (before or kv.value) and self.step >= 0:
            self.changes += 1
            self._add_moment(
                Change(kv.mod_revision, key, before, self.state.get(key)), is_activity=True
            )
            if self.step <= len(self._test.steps):
                self._check_always()

    def _check_always(self) -> None:
        checks = () if "always" in self._test.without else self._test.always
        if text := failure(checks, self.objects, skip_unknown=True):
            index = first_failing(checks, self.objects, skip_unknown=True)
            self.observe(Incident(IncidentType.CHECK_FAILED, text, check=index))

    def _redact(self, key: Key, secret: Object) -> Object:
        self._secret_versions.append(secret)
        redacted = redact_secret(secret, self._test.given, self._record.revisions)
        for name, value in (secret.get("data") or {}).items():
            if lines := line_digests(b64decode(value), self._test.given):
                self._record.secret_lines[redacted["data"][name]] = lines
            plain = b64decode(value).decode(errors="replace")
            if len(plain) >= _SECRET_MIN:
                self.secrets[plain] = self.secrets[value] = SecretValue(name, key)
        return redacted

    def _add_moment(self, event: Traced | Change | Remark, *, is_activity: bool) -> None:
        now_s = anyio.current_time()
        self._record.moments.append(Moment(round(now_s - self._began_s, 4), self.step, event))
        if self._next_moment:
            self._next_moment.set()
            self._next_moment = None
        if not (isinstance(event, Traced) and event.resource in NOISE):
            self.last_work_s = now_s
        if is_activity:
            self.last_activity_s = now_s


def lock_duration_s(obj: Object) -> float:
    """Return how long a leader lock stays valid without renewal; 0 for other objects."""
    annotation = (obj.get("metadata", {}).get("annotations") or {}).get(_LEADER)
    if not annotation and obj.get("kind") != "Lease":
        return 0.0
    try:
        lock = json.loads(annotation) if annotation else obj["spec"]
        return float(lock["leaseDurationSeconds"])
    except ValueError, TypeError, KeyError:
        return 0.0


def add_incident(record: OperatorRecord, incident: Incident) -> None:
    """Append an incident to a record, after the record's latest event."""
    record.incidents.append(evolve(incident, position=len(record.moments)))


class TimedOutput(Output):
    """Captures the operator's output, with each write's time and position in the record."""

    def __init__(self, record: OperatorRecord) -> None:
        super().__init__()
        self._record = record
        self.clock: Callable[[], float] = lambda: 0.0
        self.writes: list[tuple[int, float, int]] = []

    def write(self, data: Any) -> int:
        """Append ``data`` to the operator's output, and note when it was written."""
        offset = self.tell()
        count = super().write(data)
        if self.tell() > offset:
            self.writes.append((offset, round(self.clock(), 4), len(self._record.moments)))
        return count
