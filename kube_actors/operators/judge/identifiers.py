"""The signature of a symptom, whose hash is a finding's id. Pure.

Users store ids, so the templates here are a file format, and must never change. Users never see the
templates: the sentences that users see are in ``report``, and may be reworded freely.
"""

import re
from collections.abc import Mapping
from typing import Final

from kube_actors.campaign.redaction import truncated
from kube_actors.operators.judge.symptoms import Doubt, Symptom, SymptomType
from kube_actors.operators.judge.unmet import Unmet, UnmetType
from kube_actors.operators.record.fields import COUNT, Difference, Repeated
from kube_actors.operators.record.incidents import IncidentType

_KINDS: Final[Mapping[SymptomType | IncidentType, str]] = {
    IncidentType.HOT_LOOP: "`{s.subject}` came 0 times within 0 s",
    IncidentType.NO_QUIESCENCE: "there is no end of changes",
    IncidentType.LIVELOCK: "it spins without waiting for anything: {s.subject}",
    IncidentType.API_UNUSED: "it asks nothing of the API: does it read $KUBECONFIG?",
    IncidentType.CRD_ABSENT: "it never installs the CRD of {s.subject}",
    IncidentType.WEBHOOK_DOWN: "its webhook does not answer: {s.subject}",
    IncidentType.WEBHOOK_SILENT: "webhook",
    IncidentType.STEP_TIMEOUT: "the step `{s.subject}` timed out",
    IncidentType.SECRET_LOGGED: "{s.logged[0].name} of {s.logged[0].secret} is in its output",
    SymptomType.CRASH_LOOP: "it has ended 0 times",
    SymptomType.STUCK_DELETION: "{s.key} does not go: its finalizers are {names}",
    SymptomType.DIFFERENCE: "{difference}",
    SymptomType.REPLACED_PASSWORD: "{difference}",
    SymptomType.REGENERATED_VALUE: "update {difference}",
    SymptomType.LEAK: "{s.key} is still there after the user deleted everything",
    SymptomType.LOSS: "{s.key} was deleted 0 times, not 0: what it held is lost",
    SymptomType.UNMET_GOALS: "{goals}",
    SymptomType.UNCOMPARED_WORK: (
        "it wrote {listed} only in the first fault-free run, so they are not compared"
    ),
    SymptomType.VARYING_COUNT: "the number of {s.key.resource} varies",
    SymptomType.UPDATE_STUCK: "{goals}, unlike after direct creation",
    SymptomType.ONLY_RESTART_REPAIRS: "only a restart of the operator repairs its {s.key.resource}",
    SymptomType.NEVER_REPAIRED: "not even a restart repairs its objects, which may be intended",
}
"""Templates for the signature that identifies a symptom, by the symptom's kind.

For a kind that is not listed, the signature is the symptom's ``subject``.
"""
_UNMET: Final = {
    UnmetType.FAILING_HANDLER: "{0} has a handler that is still failing, {1}: {2}",
    UnmetType.UNSCHEDULABLE: "{0} is unschedulable: {2}",
    UnmetType.BAD_CONDITION: "{0} has {1}: {2}",
    UnmetType.NOT_STARTING: "{0} does not start: {2}",
    UnmetType.BAD_PHASE: "{0} is still {1}",
    UnmetType.FAILING_REQUEST: "`{1}` still fails with {2}",
    UnmetType.FAILING_CONNECTION: "it keeps failing to connect to {1}",
    UnmetType.FORBIDDEN: "`{1}` is forbidden to it",
    UnmetType.NO_WRITE: "it writes nothing, so there is no final state to compare",
    UnmetType.NO_READ: (
        "it writes nothing, and never reads what the steps change: see its log in the report"
    ),
    UnmetType.ONLY_BOOKKEEPING: (
        "it writes only bookkeeping, such as finalizers or kopf's annotations"
    ),
    UnmetType.LOGGED_GIVING_UP: "{2}",
    UnmetType.LOGGED_LAST: "its last action was to log {2}",
    UnmetType.LOGGED_REPEATEDLY: "it keeps logging {2}",
    UnmetType.ENDLESS_ROLLOUT: "{0} rollout {1}",
    UnmetType.INVALID_OWNER: "{0} owner",
}
_DOUBTS: Final = {
    Doubt.OFFLINE: "it may be waiting for its server",
    Doubt.NEEDS_SERVER: "the update may need a real server: {listed}",
    Doubt.NEEDS_REAL_PODS: (
        "the update may need a real server: {listed} (--runtime oci runs the pods' images)"
    ),
    Doubt.NOT_RETRIED: "it is not retried, so this may be only kopf's record of an undone change",
    Doubt.IGNORES_UPDATES: "it ignores most updates, which may be intended",
}
_RACE: Final = "; another fault-free schedule passed, so this is a race"
_GOALS_MAX, _MESSAGE_MAX = 3, 160
_PARTICULARS: Final = re.compile(r"/\S+|\w*\d\w*")
"""Matches the names and numbers in a message, which vary between runs that fail from one cause."""


def signature(symptom: Symptom) -> str:
    """Return a string that is equal for symptoms which differ only in names and numbers."""
    template = _KINDS.get(symptom.kind, "{s.subject}")
    if symptom.doubt in _DOUBTS:
        separator = ", but " if symptom.kind is SymptomType.ONLY_RESTART_REPAIRS else "; "
        template += separator + _DOUBTS[symptom.doubt]
    goals = [*map(_goal, symptom.goals[:_GOALS_MAX])]
    if len(symptom.goals) > _GOALS_MAX:
        goals.append("and 0 more")
    text = template.format(
        s=symptom,
        names=list(symptom.names),
        listed=", ".join(symptom.names),
        goals="; ".join(goals),
        difference="".join(map(_difference, symptom.differences[:1])),
    )
    if re.search(r"/\S*$", text):  # The stored hashes include a detail that follows a name.
        text += symptom.detail + (_RACE if symptom.is_race else "")
    return _PARTICULARS.sub("", text).strip()


def field_signature(difference: Difference) -> str:
    """Return the string from which a finding's ID is hashed, given its first ``difference``."""
    key, path, actual, expected = difference
    if path == COUNT:
        path = "extra" if actual > expected else "missing"
    return re.sub(r"\d+", "", f"{key} {path}")


def _difference(difference: Difference) -> str:
    key, path, actual, expected = difference
    if isinstance(actual, Repeated):
        return f"{key}: {path} has the entry {truncated(actual.entry)} 0 times, not 0"
    if path == COUNT:
        return f"{key}: there are 0, not 0"
    return f"{key}: {path} is {truncated(repr(actual))}, not {truncated(repr(expected))}"


def _goal(unmet: Unmet) -> str:
    kind, key, subject, message = unmet
    if kind is not UnmetType.LOGGED_REPEATEDLY:
        absent = "no message" if kind is UnmetType.FAILING_HANDLER else "no reason"
        message = truncated(" ".join(message.split()), _MESSAGE_MAX) or absent
    missing = (
        f"; `{subject}` finds nothing" if kind is UnmetType.ONLY_BOOKKEEPING and subject else ""
    )
    return _UNMET[kind].format(key, subject, message) + missing
