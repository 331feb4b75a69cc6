"""What a short trial run learns about the operator, and a grade for how it reacted. Pure."""

import re
from collections.abc import Iterator, Sequence
from enum import IntEnum
from typing import NamedTuple

from attrs import frozen

from kube_actors.api import BUILTIN, Object
from kube_actors.campaign.charts import defined_kinds
from kube_actors.faults import Traced
from kube_actors.operators.judge import (
    JudgedRecord,
    Unmet,
    UnmetType,
    Work,
    outside_calls,
    real_work,
    unmet_goals,
    without_probes,
)
from kube_actors.operators.record.logs import last_error
from kube_actors.operators.record.record import NOISE, OperatorRecord, is_write, key_of
from kube_actors.operators.report import describe, describe_unmet

_NOT_FOUND = re.compile(r"""(\w+)(?:\.[\w.-]+)? \\*["']([a-z\d][a-z\d.-]*)\\*["'] not found""")
_INSTALLATION = re.compile("customresourcedefinitions|.*webhookconfigurations")
_PROBE = re.compile("(list|watch) customresourcedefinitions")
_STUCK = (
    UnmetType.UNSCHEDULABLE,
    UnmetType.NOT_STARTING,
    UnmetType.FAILING_HANDLER,
    UnmetType.FAILING_REQUEST,
    UnmetType.LOGGED_GIVING_UP,
)


class Served(NamedTuple):
    """A kind that the API serves. ``definition`` is the CRD of a custom kind."""

    api_version: str
    kind: str
    plural: str
    namespaced: bool
    definition: Object | None = None

    @property
    def group(self) -> str:
        """The API group; "" for the core group."""
        return self.api_version.rpartition("/")[0]


class Watch(NamedTuple):
    """A list or watch request of the operator. An empty field means no restriction."""

    group: str
    resource: str
    namespace: str = ""
    selector: str = ""
    name: str = ""


class Missing(NamedTuple):
    """An object that the operator asked for and did not find; its namespace may be unknown."""

    kind: Served
    namespace: str
    name: str


@frozen
class Observation:
    """The kinds that a cluster serves, the operator's watches, and its namespace."""

    kinds: Sequence[Served]
    watches: Sequence[Watch]
    namespace: str
    polls: bool = False
    """True if the operator only lists and never watches, and waiting for its polls costs little."""

    def kind_of(self, obj: Object) -> Served | None:
        """Return the kind of an object, if the API serves that kind."""
        pair = obj["apiVersion"], obj["kind"]
        return next((kind for kind in self.kinds if kind[:2] == pair), None)

    def watches_of(self, kind: Served) -> list[Watch]:
        """Return the operator's watches of a kind, the least restricted first."""
        watches = (watch for watch in self.watches if watch[:2] == (kind.group, kind.plural))
        return sorted(watches, key=lambda watch: sum(map(bool, watch[2:])))


def served_kinds(objects: Sequence[Object]) -> list[Served]:
    """List the built-in kinds and those of the CRDs in ``objects``, except bookkeeping kinds."""
    kinds = [Served(k.api_version, k.kind, k.plural, k.namespaced) for k in BUILTIN.all()]
    kinds += (
        Served(
            *pair, crd["spec"]["names"].get("plural"), crd["spec"].get("scope") != "Cluster", crd
        )
        for crd in objects
        for pair in defined_kinds(crd)
    )
    return [kind for kind in kinds if kind.plural not in NOISE and "KopfPeering" not in kind.kind]


class Grade(IntEnum):
    """How well an operator reacted to sample objects.

    Objects that earn ``UNFINISHED`` or a higher grade are good enough for a test.
    """

    REJECTED = 0
    IDLE = 1
    FAILS = 2
    """The operator only reports an error."""
    UNFINISHED = 3
    """The operator reports an error or needs a server, but writes objects that runs can compare."""
    FAULTY = 4
    """The operator crashes, spins or lacks a permission, which the test reports as a finding."""
    STATUS = 5
    STUCK = 6
    """The operator does real work, but cannot finish."""
    WORKS = 7


class Reaction(NamedTuple):
    """The operator's graded reaction to sample objects, with the evidence from the run.

    ``complaint`` is the error that the operator or the cluster gave, if any.
    """

    grade: Grade
    text: str
    record: JudgedRecord
    complaint: str = ""


def work_in(record: OperatorRecord) -> list[Work]:
    """Return the operator's effects in a run, with status updates sorted last.

    Its framework's bookkeeping, and the writes by which it installs itself, are left out.
    """
    work = (w for w in real_work(record.moments) if not _INSTALLATION.fullmatch(w.key.resource))
    return sorted(work, key=lambda each: each.is_status)


def denied_requests(record: OperatorRecord) -> list[Traced]:
    """Return the operator's requests that got a 403, except for Events, Leases or CRD discovery."""
    denied = (line for line in record.lines if line.code == 403 and line.resource not in NOISE)
    return [line for line in denied if not _PROBE.fullmatch(line.about)]


def assess(record: JudgedRecord) -> Reaction:
    """Grade the operator's reaction, from the part of a run after sample objects were applied."""
    work = work_in(record)
    step = record.moments[-1].step if record.moments else 0
    goals = [unmet for unmet in unmet_goals(record, step) if unmet.kind is not UnmetType.NO_WRITE]
    violations = list(map(describe, record.symptoms.values()))
    forbidden = denied_requests(record)
    denials = [f"`{line.about}` is forbidden to the operator" for line in forbidden[:1]]
    if work and not work[0].is_status:
        blocked = list(filter(_is_stuck, goals))
        if stuck := [*violations, *map(describe_unmet, blocked)]:
            text = f"`{work[0].text}`, but {stuck[0]}"
            return Reaction(Grade.STUCK, text, record, blocked[0].message if blocked else "")
        return Reaction(Grade.WORKS, f"real work: `{work[0].text}`", record)
    if violations or any(is_write(line) or not record.wrote for line in forbidden):
        return Reaction(Grade.FAULTY, [*violations, *denials][0], record, "".join(violations[:1]))
    calls = [f"the operator needs a server ({call})" for call in sorted(outside_calls(record))]
    failed = Grade.UNFINISHED if record.wrote else Grade.FAILS
    if problems := [*calls[:1], *map(describe_unmet, goals[:1]), *denials]:
        return Reaction(failed, "; ".join(problems[:2]), record, goals[0].message if goals else "")
    if work:
        return Reaction(
            Grade.STATUS, f"the operator writes only a status: `{work[0].text}`", record
        )
    text = (
        "the operator does only bookkeeping, such as adding finalizers"
        if record.wrote
        else "the operator writes nothing"
    )
    if error := last_error(without_probes(record.output)):
        return Reaction(failed, f"{text}, and logs {error.text}", record, error.text)
    return Reaction(Grade.IDLE, text, record)


def _is_stuck(unmet: Unmet) -> bool:
    """Check whether the operator's unfinished work may be due to inadequate sample objects.

    Work that needs an external server does not count.
    """
    is_claim = unmet.key is not None and unmet.key.resource == "persistentvolumeclaims"
    return unmet.kind in _STUCK or is_claim or "not found" in unmet.message


def missing_objects(record: OperatorRecord, kinds: Sequence[Served]) -> Iterator[Missing]:
    """Yield the objects that the operator did not find, and did not try to create.

    A client with a cache sends no request for such an object, but its error is in the log or in a
    status.
    """
    by_word = {word: kind for kind in reversed(kinds) for word in (kind.plural, kind.kind.lower())}
    requested = [
        key_of(line)[1:]
        for line in record.lines
        if line.code == 404 and line.verb in ("get", "patch", "update") and line.name
    ]
    statuses = (str((change.after or {}).get("status")) for change in record.changes)
    text = "\n".join([record.log, *statuses])
    requested += ((word.lower(), "", name) for word, name in _NOT_FOUND.findall(text))
    creations = [line for line in record.lines if line.verb == "create"]
    requested += (("namespaces", "", line.namespace) for line in creations if line.code == 404)
    known = {(line.resource, line.name) for line in creations}
    for word, namespace, name in requested:
        if (kind := by_word.get(word)) is None or not name or (kind.plural, name) in known:
            continue
        known.add((kind.plural, name))
        if not any(
            (key.resource, key.name) == (kind.plural, name) and namespace in ("", key.namespace)
            for key in record.end
        ):
            yield Missing(kind, namespace, name)
