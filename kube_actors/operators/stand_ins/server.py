"""Answers the operator's HTTP and ``exec`` calls from a script; records them and injects faults."""

from collections.abc import AsyncGenerator, Callable, Iterable, Sequence
from typing import Any, Protocol, TypeVar

from attrs import evolve

from kube_actors.faults import Traced
from kube_actors.node.runtimes import RuntimeRefused, Session, SimulatedSession
from kube_actors.operators.record.events import Remark, UnmatchedCall
from kube_actors.operators.record.record import STAND_IN
from kube_actors.operators.stand_ins.script import ExecRule, HttpRule, Rule, Scalar, Script, matches
from kube_actors.operators.stand_ins.skeleton import EXEC

_R = TypeVar("_R", bound=Rule)
_BODY_MAX, _UNMATCHED_MAX = 1 << 20, 100
_LOST, _NOT_IMPLEMENTED = -1, 501
_EFFECTS = {
    "crash-before": ("lose-request", _LOST),
    "crash-after": ("lose-answer", _LOST),
    "api-lose-answer": ("lose-answer", _LOST),
    "api-status:500": ("status", 500),
    "api-status:429": ("status", 429),
}


class Recorder(Protocol):
    """The interface through which the mock servers record their calls in a run."""

    @property
    def elapsed_s(self) -> float:
        """The seconds since the test run began."""

    def on_request(self, line: Traced) -> None:
        """Record the operator's call to a mock server."""

    def remark(self, remark: Remark) -> None:
        """Record an event, such as a call that no rule matches."""

    def set_outside(self, resource: str, contents: dict[str, str]) -> None:
        """Record non-API state, such as the script's variables, as objects of ``resource``."""


class StandIns:
    """The mock servers of one run: an ASGI app, and ``exec``. Their state outlives the operator.

    With ``answers_all``, every server exists and an unmatched request gets ``{}``, so that the
    operator shows as many of its calls as possible. ``fault_at`` names the fault that hits a call.
    """

    def __init__(self, script: Script, recorder: Recorder, *, answers_all: bool = False) -> None:
        self._script = script
        self._recorder = recorder
        self.answers_all = answers_all
        self._variables: dict[str, str] = {}
        self._unmatched: set[UnmatchedCall] = set()
        self.fault_at: Callable[[Traced], str] = lambda call: ""

    def serves(self, host: str, port: int | None = None) -> bool:
        """Check whether any scripted HTTP rule covers this host and, if given, this port."""
        return any(
            matches(name, host) and (port is None or number in ("*", str(port)))
            for name, number, _ in (rule.parts for rule in self._script.http)
        )

    async def __call__(self, scope: Any, receive: Any, send: Any) -> None:
        if scope["type"] != "http":
            raise ConnectionAbortedError("stand-ins serve no WebSockets")
        body = b""
        while True:
            message = await receive()
            body = (body + message.get("body", b""))[:_BODY_MAX]
            if not message.get("more_body"):
                break
        rule = self._respond(scope, body.decode(errors="replace"))
        headers, content = rule.response()
        headers.append((b"content-length", b"%d" % len(content)))
        await send({"type": "http.response.start", "status": rule.status, "headers": headers})
        await send({"type": "http.response.body", "body": content})

    def _respond(self, scope: Any, body: str) -> HttpRule:
        """Record an HTTP request, and return the rule that holds its response.

        An unmatched request or an injected error gets a generated rule. Raises
        ConnectionAbortedError if a fault loses the request or its response.
        """
        method = scope["method"]
        path = scope["raw_path"].decode("latin-1")
        host = dict(scope["headers"]).get(b"host", b"").decode("latin-1")
        target = f"{path}?{scope['query_string'].decode('latin-1')}"
        rule = self._first_enabled(
            rule for rule in self._script.http if rule.accepts(method, host, target, body)
        )
        if rule is None:
            text = self._note_unmatched(method, host + path)
            unknown = HttpRule("*", status=_NOT_IMPLEMENTED, body=text)
            return HttpRule("*", body={}) if self.answers_all else unknown
        error = self._perform(rule, method, rule.url, rule.status)
        if error == _LOST:
            raise ConnectionAbortedError("an injected fault")
        if error:
            return HttpRule("*", status=error, headers={"retry-after": 1}, body="an injected fault")
        return rule

    def exec(
        self, pod: str, container: str, words: Sequence[str], *, is_real: bool = False
    ) -> Session | None:
        """Return a command's scripted session, if a rule matches. Raises RuntimeRefused.

        If the container ``is_real``, a command needs no rule.
        """
        command = " ".join(words)
        rule = self._first_enabled(
            rule for rule in self._script.exec if rule.accepts(pod, container, command)
        )
        if rule is None:
            if not is_real:
                self._note_unmatched(EXEC, command)
            return None
        if self._perform(rule, EXEC, " ".join(rule.command.split()), 200):
            raise RuntimeRefused("InjectedFault", "the connection to the container was lost")
        return SimulatedSession(_stdout(rule), rule.exit_code, stderr=rule.stderr.encode())

    def _first_enabled(self, rules: Iterable[_R]) -> _R | None:
        for rule in rules:
            conditions = rule.when.items()
            if all(self._variables.get(name, "") == _text(value) for name, value in conditions):
                return rule
        return None

    def _perform(self, rule: Rule, verb: str, pattern: str, code: int) -> int:
        """Record a call to a mock server, and assign the variables that its ``rule`` sets.

        Returns the status code of an injected error, or 0.
        """
        # The pattern names the call, since its real URL or command may hold a secret.
        at_s = round(self._recorder.elapsed_s, 4)
        call = Traced(at_s=at_s, verb=verb, resource=STAND_IN, name=pattern)
        effect, error = _EFFECTS.get(self.fault_at(call), ("", 0))
        if effect:
            self._recorder.on_request(evolve(call, fault=effect))
        if effect != "lose-request":
            self._recorder.on_request(evolve(call, code=error if effect == "status" else code))
        if effect in ("", "lose-answer"):
            values = self._variables | {name: _text(value) for name, value in rule.set.items()}
            self._variables = {name: value for name, value in values.items() if value}
            self._recorder.set_outside(STAND_IN, self._variables)
        return error

    def _note_unmatched(self, verb: str, target: str) -> str:
        call = UnmatchedCall(verb, target)
        if call not in self._unmatched and len(self._unmatched) < _UNMATCHED_MAX:
            self._unmatched.add(call)
            self._recorder.remark(call)
        return call.text


def _text(value: Scalar) -> str:
    if isinstance(value, bool):
        return "true" if value else ""
    return str(value)


async def _stdout(rule: ExecRule) -> AsyncGenerator[bytes]:
    if rule.stdout:
        yield rule.stdout.encode()
