"""The types of event in a run's record, besides API requests. Code never parses their text."""

from collections.abc import Mapping
from typing import NamedTuple

from attrs import Factory, field, frozen

from kube_actors.api import Object
from kube_actors.faults import Traced


class Key(NamedTuple):
    """The identity of an API object; ``group`` and ``namespace`` may be empty."""

    group: str
    resource: str
    namespace: str
    name: str

    def __str__(self) -> str:
        return f"{self.resource} {'/'.join(filter(None, (self.namespace, self.name)))}"


State = Mapping[Key, Object]


@frozen
class Change:
    """One change to a stored object; ``before`` is None on creation and ``after`` on deletion."""

    revision: int
    key: Key
    before: Object | None
    after: Object | None


@frozen
class Remark:
    """An event of a run that is not an API request, such as a restart of the operator.

    ``who`` is ``user``, ``operator`` or ``fault``; or ``note`` for a difference from a real
    cluster. ``text`` is for people; the subclasses say what happened.
    """

    who: str
    text: str


@frozen
class StepTaken(Remark):
    """The user takes a step of the scenario."""

    who: str = field(default="user", init=False)
    text: str
    is_deletion: bool = False


@frozen
class RestartRequested(Remark):
    """After the last step, the test restarts the operator to see whether that changes anything."""

    who: str = field(default="user", init=False)
    text: str = field(default="restart the operator", init=False)


@frozen
class CleanUpStarted(Remark):
    """At the end, the test deletes the objects of the steps."""

    who: str = field(default="user", init=False)
    text: str = field(default="delete everything", init=False)


@frozen
class Started(Remark):
    """An instance of the operator starts."""

    who: str = field(default="operator", init=False)
    text: str = field(default="starts", init=False)


@frozen
class Killed(Remark):
    """The test kills the operator."""

    who: str = field(default="operator", init=False)
    text: str = field(default="is killed", init=False)


@frozen
class Exited(Remark):
    """The operator ends without being killed. ``reason`` is its exit code or exception."""

    reason: str
    who: str = field(default="operator", init=False)
    text: str = field(
        default=Factory(lambda self: f"ends: {self.reason}", takes_self=True), init=False
    )


@frozen
class Injected(Remark):
    """A fault is injected. ``fault`` is its name, and ``detail`` names its target."""

    fault: str
    detail: str
    who: str = field(default="fault", init=False)
    text: str = field(
        default=Factory(lambda self: f"{self.fault} {self.detail}", takes_self=True), init=False
    )


@frozen
class UnmatchedCall(Remark):
    """The operator makes an HTTP or ``exec`` call for which the test scripts no response."""

    verb: str
    target: str
    who: str = field(default="note", init=False)
    text: str = field(
        default=Factory(
            lambda self: f"no stand-in matches {self.verb} {self.target}", takes_self=True
        ),
        init=False,
    )


@frozen
class MachineNote(Remark):
    """How this machine made the run, such as that it skipped idle time."""

    who: str = field(default="note", init=False)
    text: str


@frozen
class NamespacesDenied(MachineNote):
    """The operator's process could not get its own Linux namespaces on this machine.

    It then shares the machine's files and network.
    """

    reason: str
    lacks_network: bool = False
    """True if the operator was meant to get its own network namespace, and shares the host's."""
    who: str = field(default="note", init=False)
    text: str = field(init=False)

    @text.default
    def _describe(self) -> str:
        shares = " and it shares this machine's network" if self.lacks_network else ""
        return f"the pod's files are not mounted{shares}, for lack of namespaces: {self.reason}"


REMARKS = (
    StepTaken,
    RestartRequested,
    CleanUpStarted,
    Started,
    Killed,
    Exited,
    Injected,
    UnmatchedCall,
    MachineNote,
    NamespacesDenied,
)


class Moment(NamedTuple):
    """One timestamped entry of a run's record: a request or watch event, a change or a remark.

    ``step`` is the scenario's current step: 0 while the operator starts, and n + 1 once all n steps
    are done.
    """

    at_s: float
    step: int
    what: Traced | Change | Remark


class LogLine(NamedTuple):
    """A line of the operator's output; ``position`` is how many ``Record.moments`` precede it."""

    at_s: float
    position: int
    text: str
