"""Turns the symptoms found in operator runs into sentences for the user. Pure."""

from collections import Counter
from collections.abc import Mapping, Sequence

from kube_actors.operators.judge import Doubt, Flaw, Sign, Symptom, Unmet
from kube_actors.operators.record import COUNT, HOT_LOOP_WINDOW_S, IncidentType, truncated

_SYMPTOMS: Mapping[Flaw | IncidentType, str] = {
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
    Flaw.CRASH_LOOP: "the operator has exited {s.count} times, most recently: {s.detail}",
    Flaw.STUCK_DELETION: "{s.key} is stuck in deletion: its finalizers are {names}",
    Flaw.DIFFERENCE: "{s.differences[0]}",
    Flaw.REPLACED_PASSWORD: "a password was replaced: {s.differences[0]}",
    Flaw.REGENERATED_VALUE: "an update replaces a generated value: {s.differences[0]}",
    Flaw.LEAK: "{s.key} is still there after the user deleted everything",
    Flaw.LOSS: ("{s.key} was deleted {s.loss.times} times, not {s.loss.allowed}: its data is lost"),
    Flaw.UNMET_GOALS: "{goals}",
    Flaw.UNCOMPARED_WORK: (
        "the operator wrote {listed} only in the first fault-free run, so they are not compared"
    ),
    Flaw.RACE: "{s.differences[0].key}: {field} is {outcomes} of the fault-free runs",
    Flaw.STALE_IMAGE: "the image {s.subject} may be outdated: {s.detail}",
    Flaw.UPDATE_DIFFERS: "{s.differences[0]} as after direct creation",
    Flaw.UPDATE_STUCK: "{goals}, unlike after direct creation",
    Flaw.ONLY_RESTART_REPAIRS: (
        "only a restart of the operator repairs its {s.key.resource}: {damage} for {s.count} s"
    ),
    Flaw.NEVER_REPAIRED: (
        "not even a restart repairs the operator's objects, which may be intended: {damage}"
    ),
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
    Doubt.IGNORES_UPDATES: "the operator ignores most updates, which may be intended",
}
_ONLY_THIS_SCHEDULE = "another fault-free schedule passed, so this is a race"
_GOALS_MAX = 3
_MESSAGE_MAX = 160
_SIGNS: Mapping[Sign, str] = {
    Sign.FAILING_HANDLER: "{key} has a handler that is still failing, {subject}: {message}",
    Sign.UNSCHEDULABLE: "{key} is unschedulable: {message}",
    Sign.BAD_CONDITION: "{key} has {subject}: {message}",
    Sign.NOT_STARTING: "{key} does not start: {message}",
    Sign.BAD_PHASE: "{key} is still {subject}",
    Sign.FAILING_REQUEST: "`{subject}` still fails with {message}",
    Sign.FAILING_CONNECTION: "the operator keeps failing to connect to {subject}",
    Sign.FORBIDDEN: "`{subject}` is forbidden to the operator",
    Sign.NO_WRITE: "the operator writes nothing, so there is no final state to compare",
    Sign.NO_READ: ("the operator writes nothing, and never reads the steps' objects: see its log"),
    Sign.ONLY_BOOKKEEPING: "the operator writes only bookkeeping, such as finalizers",
    Sign.LOGGED_GIVING_UP: "{message}",
    Sign.LOGGED_LAST: "the operator's last action was to log {message}",
    Sign.LOGGED_REPEATEDLY: "the operator keeps logging {message}",
    Sign.ENDLESS_ROLLOUT: "{key} keeps replacing its pods, because {subject} keeps changing",
    Sign.INVALID_OWNER: (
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
    sign, key, subject, message = unmet
    if sign is not Sign.LOGGED_REPEATEDLY:
        absent = "no message" if sign is Sign.FAILING_HANDLER else "no reason"
        message = truncated(" ".join(message.split()), _MESSAGE_MAX) or absent
    text = _SIGNS[sign].format(key=key, subject=subject, message=message)
    if sign is Sign.ONLY_BOOKKEEPING and subject:
        return f"{text}; `{subject}` finds nothing"
    return text


def _describe_goals(goals: Sequence[Unmet]) -> str:
    """Describe the first few signs of unfinished work, and count the others."""
    more = f"; and {len(goals) - _GOALS_MAX} more" if len(goals) > _GOALS_MAX else ""
    return "; ".join(map(describe_unmet, goals[:_GOALS_MAX])) + more
