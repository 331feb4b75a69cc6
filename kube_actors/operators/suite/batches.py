"""Splits a batch run's API calls by test, and guesses whether test or operator sent them. Pure."""

import math
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping
from itertools import chain
from typing import Final

from attrs import evolve

from kube_actors.campaign.suite import Outcome, TestResult
from kube_actors.operators.suite.kinds import EVENT, Kind
from kube_actors.operators.suite.record import Call, Lag, Run

SENDERS_LAG: Final = Lag(of_events=True, resource="", seconds=0.07)
"""A short delay of all watch events, which sets the operator's requests apart from the test's."""
_PROMPT_S, _PAUSE_S = 0.025, 0.12


def split(batch: Run, results: Mapping[str, TestResult]) -> dict[str, Run]:
    """Return for each test the record that a run of it alone would probably have.

    That is the suite's set-up, and then the test's own time without the calls about the objects of
    earlier tests, on which the operator may still work.
    """
    ordered = sorted(results.items(), key=lambda item: item[1].began_s)
    set_up_s = ordered[0][1].began_s if ordered else 0.0
    set_up = [call for call in batch.calls if call.at_s < set_up_s]
    earlier: set[tuple[str, str]] = set()
    runs = {}
    for name, result in ordered:
        during = [call for call in batch.calls if result.began_s <= call.at_s <= result.ended_s]
        created = {_object_of(call) for call in during if call.code == 201}
        # A test that creates no object of a resource may well work on those of earlier tests.
        resources = {resource for resource, _ in created}
        foreign = {each for each in earlier - created if each[0] in resources}
        shift_s = result.began_s - set_up_s
        own = [evolve(c, at_s=c.at_s - shift_s) for c in during if not _is_about(c, foreign)]
        earlier |= created
        touched = set(map(_object_of, own))
        runs[name] = evolve(
            batch,
            outcome=Outcome(int(bool(result.failure)), result.ended_s - shift_s, result.failure),
            calls=_numbered([*set_up, *own]),
            terminating=tuple(each for each in batch.terminating if each[:2] in touched),
            cost_s=batch.cost_s / len(ordered),
        )
    return runs


def _object_of(call: Call) -> tuple[str, str]:
    resource = call.kind.resource.partition("/")[0]
    return resource, call.name.rpartition("/")[2] if resource == "namespaces" else call.name


def _is_about(call: Call, objects: Collection[tuple[str, str]]) -> bool:
    return _object_of(call) in objects or ("namespaces", call.name.partition("/")[0]) in objects


def _numbered(calls: Iterable[Call]) -> tuple[Call, ...]:
    counts, numbered = Counter[Kind](), []
    for call in calls:
        counts[call.kind] += 1
        numbered.append(evolve(call, nth=counts[call.kind]))
    return tuple(numbered)


def request_kinds(run: Run) -> set[Kind]:
    """Return the kinds of a run's requests, except those of watches."""
    return {call.kind for call in run.calls if call.kind.verb not in (EVENT, "watch")}


def covering(runs: Mapping[str, Run], known: Collection[Kind]) -> list[str]:
    """Choose few tests that together make each kind of request that is not ``known``."""
    kinds = {name: request_kinds(run) for name, run in runs.items()}
    missing = set().union(*kinds.values()).difference(known)
    chosen = set()
    while missing:
        chosen.add(name := max(kinds, key=lambda name: len(kinds[name] & missing)))
        missing -= kinds[name]
    return [name for name in runs if name in chosen]


def operators_kinds(lagged: Iterable[Run]) -> dict[Kind, bool | None]:
    """Return whether the operator sends each kind of request in runs with ``SENDERS_LAG``.

    An operator acts as soon as an event arrives, and goes on as soon as its request is answered. A
    test acts after a pause, when a poll's timer expires. None means that neither fits. This only
    orders the search: a finding needs a proof.
    """
    prompted, unprompted, total = Counter[Kind](), Counter[Kind](), Counter[Kind]()
    for call, is_prompted, follows_event in chain.from_iterable(map(_timings, lagged)):
        total[call.kind] += 1
        prompted[call.kind] += is_prompted
        unprompted[call.kind] += not follows_event

    def is_operators(kind: Kind) -> bool | None:
        if 2 * prompted[kind] >= total[kind]:
            return True
        return False if 2 * unprompted[kind] > total[kind] else None

    return {kind: is_operators(kind) for kind in total}


def _timings(run: Run) -> Iterator[tuple[Call, bool, bool]]:
    """Yield each request, whether an event prompts it, and whether it follows one without a pause.

    Only events about what the run has written count: the others are the initial lists.
    """
    written = set[tuple[str, str]]()
    cause_s = last_s = -math.inf
    follows_event = False
    for call in run.calls:
        if call.kind.verb == EVENT:
            if _object_of(call) in written:
                cause_s, follows_event = call.at_s, True
        elif call.kind.verb != "watch":
            follows_event &= call.at_s - last_s < _PAUSE_S
            is_prompted = call.at_s - cause_s < _PROMPT_S
            yield call, is_prompted, follows_event
            if call.kind.is_change:
                written.add(_object_of(call))
                cause_s = call.at_s if is_prompted else cause_s
        last_s = call.at_s
