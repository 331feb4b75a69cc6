"""Workloads that are checked for linearizability: registers and locks."""

from collections.abc import Sequence
from random import Random
from typing import Any, ClassVar, Final

from kube_actors.checkers.consistency import Anomaly, Call
from kube_actors.checkers.linearizability import (
    CasRegister,
    Event,
    Judgement,
    Linearizability,
    Lock,
    Model,
    check,
    explain,
)
from kube_actors.consensus import Request
from kube_actors.workloads.workload import Mix, Undecided, Workload

CHECK_STEPS_MAX: Final = 2_000_000


class LinearizableWorkload(Workload):
    """A workload whose history must be linearizable for ``model``, a sequential specification."""

    name = "linearizability"
    checks_prefixes = True
    model: ClassVar[Model]

    def check(self, history: Sequence[Call]) -> Anomaly | None:
        """Explain the smallest part of the history that is not linearizable."""
        result = self._check_linearizable(history, explains=True)
        if result.verdict is Linearizability.LINEARIZABLE:
            return None
        assert result.bad is not None
        processes = {operation.process for operation in result.bad.operations}
        calls = tuple(call for number, call in enumerate(history, 1) if number in processes)
        return Anomaly(self.name, explain(result, self.model, names_processes=False), calls)

    def is_violated(self, history: Sequence[Call]) -> bool:
        """Search for a linearization, without explaining a failure."""
        return self._check_linearizable(history, explains=False).verdict is Linearizability.NOT

    def _check_linearizable(self, history: Sequence[Call], *, explains: bool) -> Judgement:
        """Convert calls to events, and search for a linearization. Raises Undecided.

        Each call is a process of its own, numbered from 1. Rejected calls are left out, and those
        with an unknown outcome have no completion event.
        """
        model = self.model
        events: dict[float, Event] = {}
        has_keys = len({call.key for call in history}) > 1
        # A model with its own ``answer`` has writes that return something, such as a dequeue.
        takes_results = type(model).answer is not Model.answer
        for number, call in enumerate(history, 1):
            function = call.function
            key = call.key if has_keys else None
            if call.outcome != "fail":
                events[call.invoked] = Event(
                    number, "invoke", function, call.value, key, call.where
                )
            if call.outcome == "ok":
                kind = "fail" if model.observes_failure(function) and not call.result else "ok"
                value = call.result if takes_results or model.is_read(function) else call.value
                events[call.returned] = Event(number, kind, function, value, key, call.where)
        ordered = [events[position] for position in sorted(events)]
        result = self._search(ordered, explains)
        if result.verdict is Linearizability.UNDECIDED:
            raise Undecided("the history is too hard to check: use fewer clients or more keys")
        return result

    def _search(self, events: list[Event], explains: bool) -> Judgement:
        return check(events, self.model, steps_max=CHECK_STEPS_MAX, explain=explains)


class RegisterWorkload(LinearizableWorkload):
    """Reads, writes of unique values, and compare-and-set from the value last seen."""

    model = CasRegister(strict=True)

    def __init__(self, mix: Mix) -> None:
        super().__init__(mix)
        updates = 1 - mix.reads
        shares = {"read": mix.reads, "write": updates - mix.cas, "cas": min(updates, mix.cas)}
        self.functions = tuple(function for function, share in shares.items() if share > 1e-9)
        self._last_values: dict[int, Any] = {}

    def _search(self, events: list[Event], explains: bool) -> Judgement:
        """Leave out each failed compare-and-set if the search does not end soon with them.

        Any write that timed out can explain such a failure, so their combinations are exponential.
        A history that is not linearizable without them is not linearizable with them either.
        """
        failed = {event.process for event in events if event.type == "fail"}
        relaxed = [event for event in events if event.process not in failed]
        if failed and not (
            explains and super()._search(relaxed, False).verdict is Linearizability.NOT
        ):
            result = check(events, self.model, steps_max=5000 + 10 * len(events), explain=explains)
            if result.verdict is not Linearizability.UNDECIDED:
                return result
        return super()._search(relaxed, explains)

    def generate(self, random: Random, id: int, client: int) -> Request:
        """Draw a key and a function."""
        key = self.mix.first_key + random.randrange(self.mix.keys)
        draw = random.random()
        if draw < self.mix.reads:
            return Request(id, "read", None, key)
        if draw < self.mix.reads + self.mix.cas:
            return Request(id, "cas", id, key, self._last_values.get(key))
        return Request(id, "write", id, key)

    def on_outcome(self, client: int, request: Request, outcome: str, result: Any) -> None:
        """Remember the register's value."""
        if outcome == "ok" and request.function == "read":
            self._last_values[request.key] = result
        elif outcome == "ok" and (result or request.function == "write"):
            self._last_values[request.key] = request.value


class LockWorkload(LinearizableWorkload):
    """Each client tries to acquire a lock with a new token, and releases it if it may hold it."""

    functions = ("acquire", "release")
    model = Lock(strict=True)

    def __init__(self, mix: Mix) -> None:
        super().__init__(mix)
        self._held: dict[int, Request] = {}
        self._unanswered: list[Request] = []

    def generate(self, random: Random, id: int, client: int) -> Request:
        """Release until that is acknowledged, and then acquire."""
        acquire = self._held.get(client)
        if acquire is None and self._unanswered and random.random() < 0.2:
            # An acquire that timed out may take effect after its release, and block everyone.
            acquire = random.choice(self._unanswered)
        if acquire is not None:
            return Request(id, "release", acquire.value, acquire.key)
        return Request(id, "acquire", id, self.mix.first_key + random.randrange(self.mix.keys))

    def held_by(self, client: int) -> Request | None:
        """Return the acquire whose lock a client may hold; its next request releases that lock."""
        return self._held.get(client)

    def give_up(self, client: int) -> None:
        """Let a client go on whose release failed. Any client may try that release again later."""
        if (acquire := self._held.pop(client, None)) and acquire not in self._unanswered:
            self._unanswered.append(acquire)

    def on_outcome(self, client: int, request: Request, outcome: str, result: Any) -> None:
        """Track the token that the client may hold."""
        if request.function == "acquire" and (result or outcome == "info"):
            self._held[client] = request
            if outcome == "info":
                self._unanswered.append(request)
        elif outcome == "ok":
            self._held.pop(client, None)

    def check(self, history: Sequence[Call]) -> Anomaly | None:
        """Name two simultaneous holders if there are any, and otherwise check linearizability."""
        releases = [
            call for call in history if call.function == "release" and call.outcome != "fail"
        ]
        released = {call.value: call for call in reversed(releases)}
        grants = [call for call in history if call.function == "acquire" and call.result]
        holders: dict[object, Call] = {}
        for call in sorted(grants, key=lambda call: call.returned):
            holder = holders.get(call.key)
            holders[call.key] = call
            if holder is None:
                continue
            text = f"{call} succeeded while {holder} held the lock"
            if (release := released.get(holder.value)) is None:
                return Anomaly("mutual-exclusion", text, (holder, call))
            if release.invoked > call.returned:
                text += f"\nthe holder's {release} began only afterwards"
                return Anomaly("mutual-exclusion", text, (holder, call, release))
        return super().check(history)
