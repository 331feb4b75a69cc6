"""Turns the symptoms found in operator runs into sentences for the user. Pure."""

from collections import Counter
from collections.abc import Mapping, Sequence

from kube_actors.campaign.redaction import truncated
from kube_actors.operators.judge import Doubt, Symptom, SymptomType, Unmet, UnmetType
from kube_actors.operators.record.fields import COUNT
from kube_actors.operators.record.incidents import HOT_LOOP_WINDOW_S, IncidentType

_SYMPTOMS: Mapping[SymptomType | IncidentType, str] = {
    IncidentType.HOT_LOOP: (
        f"`{{s.subject}}` was sent {{s.count}} times within {HOT_LOOP_WINDOW_S} s"
    ),
    IncidentType.NO_QUIESCENCE: "the operator never stops writing; last write: {last_write}",
    IncidentType.LIVELOCK: "the operator spins without waiting for anything: {s.subject}",
    IncidentType.EXIT_AT_START: "the operator exits: {s.subject}",
    IncidentType.API_UNUSED: "the operator sends no API request: does it read $KUBECONFIG?",
    IncidentType.CRD_ABSENT: "the operator never installs the CRD of {s.subject}",
    IncidentType.WEBHOOK_DOWN: "the operator's webhook does not answer: {s.subject}",
    IncidentType.WEBHOOK_SILENT: "the operator's webhook answered no call at port {s.subject}",
    IncidentType.SIDECAR_CRASHING: "the operator's sidecar {s.subject} keeps exiting",
    IncidentType.POD_CANNOT_START: "a real cluster would not start the operator's pod: {s.subject}",
    IncidentType.IMAGE_MISSING: "an image is missing, so the test ran without {s.subject}",
    IncidentType.STEP_TIMEOUT: "the step `{s.subject}` timed out",
    IncidentType.SECRET_LOGGED: "{s.logged[0]} is in the operator's output",
    SymptomType.CRASH_LOOP: "the operator has exited {s.count} times, most recently: {s.detail}",
    SymptomType.STUCK_DELETION: "{s.key} is stuck in deletion: its finalizers are {names}",
    SymptomType.DIFFERENCE: "{s.differences[0]}",
    SymptomType.REPLACED_PASSWORD: "a password was replaced: {s.differences[0]}",
    SymptomType.REGENERATED_VALUE: "an update replaces a generated value: {s.differences[0]}",
    SymptomType.LEAK: "{s.key} is still there after the user deleted everything",
    SymptomType.LOSS: (
        "{s.key} was deleted {s.loss.times} times, not {s.loss.allowed}: its data is lost"
    ),
    SymptomType.UNMET_GOALS: "{goals}",
    SymptomType.UNCOMPARED_WORK: (
        "the operator wrote {listed} only in the first fault-free run, so they are not compared"
    ),
    SymptomType.RACE: "{s.differences[0].key}: {field} is {outcomes} of the fault-free runs",
    SymptomType.QUICK_STEPS: "{s.differences[0]} as when the user pauses between the steps",
    SymptomType.VARYING_COUNT: (
        "the number of {s.key} varies without faults ({listed}), so these objects are not "
        "compared; if that is intended, pass --ignore '{s.key.resource}(count)'"
    ),
    SymptomType.UPDATE_DIFFERS: "{s.differences[0]} as after direct creation",
    SymptomType.UPDATE_STUCK: "{goals}, unlike after direct creation",
    SymptomType.ONLY_RESTART_REPAIRS: (
        "only a restart of the operator repairs its {s.key.resource}: {damage} for {s.count} s"
    ),
    SymptomType.NEVER_REPAIRED: ("not even a restart repairs the operator's objects: {damage}"),
}
"""The template for each kind of symptom. A kind that is not listed prints its ``subject``."""
_DOUBTS: Mapping[Doubt, str] = {
    Doubt.OFFLINE: "the operator may be waiting for its server",
    Doubt.NEEDS_SERVER: "the update may need a server that the test does not run: {listed}",
    Doubt.NEEDS_REAL_PODS: (
        "the update may need a server that the test does not run: "
        "{listed} (--runtime oci runs the pods' images)"
    ),
    Doubt.NOT_RETRIED: (
        "kopf does not retry the failed handler, so the stored error may be obsolete"
    ),
    Doubt.IN_USE: (
        "another of your objects refers to this object, so the operator may keep it on purpose"
    ),
    Doubt.IGNORES_UPDATES: (
        "the operator ignores most updates: if that is intended, make the fields immutable, "
        "or pass --without path-independence"
    ),
}
_ONLY_THIS_SCHEDULE = "another fault-free schedule passed, so this is a race"
_GOALS_MAX = 3
_MESSAGE_MAX = 160
_UNMET: Mapping[UnmetType, str] = {
    UnmetType.FAILING_HANDLER: "{key} has a handler that is still failing, {subject}: {message}",
    UnmetType.UNSCHEDULABLE: "{key} is unschedulable: {message}",
    UnmetType.BAD_CONDITION: "{key} has {subject}: {message}",
    UnmetType.NOT_STARTING: "{key} does not start: {message}",
    UnmetType.BAD_PHASE: "{key} is still {subject}",
    UnmetType.FAILING_REQUEST: "`{subject}` still fails with {message}",
    UnmetType.FAILING_CONNECTION: "the operator keeps failing to connect to {subject}",
    UnmetType.FORBIDDEN: "`{subject}` is forbidden to the operator",
    UnmetType.NO_WRITE: "the operator writes nothing, so there is no final state to compare",
    UnmetType.NO_READ: (
        "the operator writes nothing, and never reads the steps' objects: see its log"
    ),
    UnmetType.ONLY_BOOKKEEPING: "the operator writes only bookkeeping, such as finalizers",
    UnmetType.LOGGED_GIVING_UP: "{message}",
    UnmetType.LOGGED_LAST: "the operator's last action was to log {message}",
    UnmetType.LOGGED_REPEATEDLY: "the operator keeps logging {message}",
    UnmetType.ENDLESS_ROLLOUT: "{key} keeps replacing its pods, because {subject} keeps changing",
    UnmetType.INVALID_OWNER: (
        "{key} was garbage-collected: its owner {subject} has another namespace or UID"
    ),
}


def describe(symptom: Symptom) -> str:
    """Describe a symptom in one line."""
    templates = [_SYMPTOMS.get(symptom.kind, "{s.subject}{s.detail}")]
    if symptom.doubt:
        templates.append(_DOUBTS[symptom.doubt])
    if symptom.is_race:
        templates.append(_ONLY_THIS_SCHEDULE)
    path = symptom.differences[0].path if symptom.differences else ""
    counts = Counter(symptom.names).most_common()
    return "; ".join(templates).format(
        s=symptom,
        names=list(symptom.names),
        listed=", ".join(symptom.names),
        last_write=[symptom.subject] if symptom.subject else [],
        goals=_describe_goals(symptom.goals),
        field="the count" if path == COUNT else path,
        outcomes=", ".join(f"{value or 'absent'} in {count}" for value, count in counts),
        damage=f"{symptom.key} stays {'edited' if symptom.subject else 'deleted'}",
    )


def describe_unmet(unmet: Unmet) -> str:
    """Describe a sign of unfinished work in one line."""
    kind, key, subject, message = unmet
    if kind is not UnmetType.LOGGED_REPEATEDLY:
        absent = "no message" if kind is UnmetType.FAILING_HANDLER else "no reason"
        message = truncated(" ".join(message.split()), _MESSAGE_MAX) or absent
    text = _UNMET[kind].format(key=key, subject=subject, message=message)
    if kind is UnmetType.ONLY_BOOKKEEPING and subject:
        return f"{text}; `{subject}` finds nothing"
    return text


def _describe_goals(goals: Sequence[Unmet]) -> str:
    """Describe the first few signs of unfinished work, and count the others."""
    more = f"; and {len(goals) - _GOALS_MAX} more" if len(goals) > _GOALS_MAX else ""
    return "; ".join(map(describe_unmet, goals[:_GOALS_MAX])) + more
