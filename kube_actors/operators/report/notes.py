"""The notes in a report that say how the fault search was made, and what it left out. Pure."""

import re
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from glob import escape

from kube_actors.campaign import Limit
from kube_actors.campaign.redaction import truncated
from kube_actors.operators.judge import Cause, Failure, Mask, updates
from kube_actors.operators.record.fields import COUNT
from kube_actors.operators.record.record import Timing
from kube_actors.operators.report.wording import describe


class Advice(str):
    """A note that helps the user to choose the next step.

    The terminal shows only these notes. The page and ``--json`` show all notes.
    """


LISTED_MAX, _REJECTION_MAX = 4, 300
NO_FINAL_STATE = Advice("no fault was injected: there is no final state to compare")
COLLIDED = (
    "runs were not made in parallel, because two instances of the operator disturb each other"
)
POINT_NOT_REACHED = Advice(
    "the operator never made the request that the fault names, "
    "so the fault was tried at every other injection point"
)
NOTHING_ACCEPTED = Advice(
    "the accepted findings do not apply, because the operator fails even without faults, "
    "and no run with faults was made"
)
_OBSTACLES = {
    updates.Obstacle.OTHER_SPEC: (
        "the operator or a webhook changes the spec of a newly created object, "
        "so the two runs differ"
    ),
    updates.Obstacle.OTHER_OBJECTS: "the two runs do not end with the same objects of yours",
    updates.Obstacle.UNSATISFIABLE: (
        "the operator cannot satisfy the updated spec even in a newly created object"
    ),
    updates.Obstacle.NO_WORK: "the operator wrote nothing that could be compared between the runs",
}


def abbreviate(items: Sequence[str], separator: str) -> str:
    """Join the first few items with ``separator``, and append "and N more" for the rest."""
    more = len(items) - LISTED_MAX
    return separator.join(items[:LISTED_MAX]) + (f" and {more} more" if more > 0 else "")


def tolerated(failed: Collection[str], unchecked: Collection[str]) -> str:
    """Return a note on the invariants that fail even without faults, and those left unchecked."""
    note = (
        "the runs with faults skip the checks that already fail without faults "
        f"({', '.join(sorted(failed))})"
    )
    return Advice(f"{note}, and do not check {', '.join(sorted(unchecked))}" if unchecked else note)


def stopped_early(limit: Limit) -> str:
    """Name the limit that ended a search."""
    return Advice(f"stopped early, by {limit.value}")


def new_symptom(number: int, cause: Cause) -> str:
    """Return a note that an accepted finding fails the test, as it has a new symptom or fault."""
    return Advice(f"finding {number} is accepted, but has a new symptom or fault: {cause.id}")


def unseen(accepted_ids: Collection[str]) -> str:
    """List the IDs of the findings that the user has accepted, but that no run reproduced."""
    return Advice(
        f"accepted findings that did not occur in these runs: {', '.join(sorted(accepted_ids))}"
    )


def scenarios(total: int, run: Mapping[str, int], rejected: Mapping[str, str]) -> Iterator[str]:
    """Yield notes that count the scenarios ``run`` by kind, and name those the API rejected."""
    yield f"scenarios: {sum(run.values())} of {total} ({_counts(run)})"
    if rejected:
        yield Advice(f"skipped, as the API rejects them: {abbreviate([*rejected], ', ')}")
        yield Advice(
            f"the first rejection: {truncated(next(iter(rejected.values())), _REJECTION_MAX)}"
        )


def scenario_points(runs: int, total: int, faults: Iterable[str], novel: int) -> str:
    """Return a note that counts the injection points of the generated scenarios."""
    tried = (
        f"injection points tried in the scenarios: {runs} of {total} ({_counts(Counter(faults))})"
    )
    return f"{tried}; {novel} kinds of injection point were not tried"


def not_measured(
    unmeasured: Sequence[updates.Unmeasured], comparisons: Mapping[str, int]
) -> Iterator[str]:
    """Yield notes on the scenarios and invariants for which a comparison of runs was not possible.

    Each scenario that updates a spec should have been compared with creating that spec directly.
    """
    for obstacle, reason in _OBSTACLES.items():
        if names := [each.scenario for each in unmeasured if each.obstacle is obstacle]:
            yield f"not measured: path-independence in {abbreviate(names, ', ')}: {reason}"
    if unchecked := [invariant for invariant, count in comparisons.items() if not count]:
        yield f"not measured: {', '.join(unchecked)}: no scenario ran far enough to be checked"


def learned_fields(mask: Mask) -> list[str]:
    """Return the fields that vary without faults, each as a pattern of ``--ignore``."""
    patterns = set()
    for field in mask.learned - mask.reported:
        resource = field.partition(" ")[0]
        path = COUNT if field.endswith(COUNT) else field[field.find(" .") + 1 :]
        patterns.add(resource + "*".join(map(escape, re.split(r"\[\d+\]|\*$", path))))
    return sorted(patterns)


def learned(mask: Mask) -> str:
    """Return a note on the fields masked for varying without faults, and how to compare them."""
    if not (fields := learned_fields(mask)):
        return ""
    override = f"if a field must not vary, say so as in --ignore '!{fields[0]}'"
    listed = abbreviate(fields, ", ")
    return Advice(f"these fields vary without faults, so they are masked: {listed} ({override})")


def observed(observation: Failure) -> str:
    """Return a note on behaviour that looks like a bug, but is correct."""
    scenario = f" (scenario {observation.scenario})" if observation.scenario else ""
    return Advice(f"note: {observation.invariant}{scenario}: {describe(observation.symptom)}")


def unmatched(pattern: str, similar: str) -> str:
    """Name an ``--ignore`` pattern that matched nothing; suggest ``similar`` unless it is ""."""
    advice = f": did you mean {similar!r}?" if similar else ""
    return Advice(f"--ignore {pattern!r} matched nothing in these runs{advice}")


def waits(timing: Timing) -> str:
    """Describe in one line how long the runs waited for the operator, and why."""
    learned = {
        "poll period": max(timing.polls_s.values(), default=0),
        "lease": timing.lease_s,
        "back-off": timing.backoff_s,
        "slowest step": max(timing.steps_s, default=0),
    }
    reasons = ", ".join(f"{name} {value:.0f} s" for name, value in learned.items() if value >= 1)
    text = f"waited up to {timing.settle_s:.0f} s to converge"
    return f"{text}; learned {reasons}" if reasons else text


def _counts(counts: Mapping[str, int]) -> str:
    return ", ".join(f"{name} {count}" for name, count in counts.items()) or "none"
