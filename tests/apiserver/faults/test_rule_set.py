"""Whom a rule means and when its turn comes, without a server."""

from typing import Any

import attrs
import pytest

from kube_actors.apiserver.faults import FaultRuleSet, Subject
from kube_actors.faults import KINDS, FaultRule
from kube_actors.serialization import Malformed

POD = Subject(
    user="system:serviceaccount:shop:operator",
    user_agent="operator/1.0",
    address="10.0.0.7",
    verb="update",
    group="",
    resource="pods/status",
    namespace="shop",
    name="web-1",
    labels={"app": "web"},
)


class Clock:
    now_s = 0.0

    def __call__(self) -> float:
        return self.now_s


def triggers(book: FaultRuleSet, subject: Subject = POD) -> int:
    """How many rules strike one request."""
    return len(list(book.triggered(subject, lambda rule: True)))


@pytest.mark.parametrize(
    ("said", "meant"),
    [
        ({}, True),
        ({"users": ("system:serviceaccount:shop:*",)}, True),
        ({"users": ("admin",)}, False),
        ({"user_agents": ("kubectl/*", "operator/*")}, True),
        ({"addresses": ("10.1.*",)}, False),
        ({"verbs": ("create", "update")}, True),
        ({"verbs": ("create",)}, False),
        ({"groups": ("",)}, True),
        ({"groups": ("apps",)}, False),
        ({"resources": ("pods",)}, False),
        ({"resources": ("pods/*",)}, True),
        ({"namespaces": ("default",)}, False),
        ({"names": ("web-*",)}, True),
        ({"labels": "app in (web, api)"}, True),
        ({"labels": "app!=web"}, False),
        ({"verbs": ("update",), "names": ("other",)}, False),
    ],
)
def test_a_rule_means_what_fits_all_that_it_says(said: dict[str, Any], meant: bool) -> None:
    book = FaultRuleSet(Clock())
    book.add(FaultRule("status", **said))
    assert triggers(book) == meant


def test_labels_mean_only_an_object_that_is_known() -> None:
    book = FaultRuleSet(Clock())
    book.add(FaultRule("status", labels="app!=api"))
    assert triggers(book, attrs.evolve(POD, labels=None)) == 0
    assert triggers(book, attrs.evolve(POD, labels={})) == 1


@pytest.mark.parametrize(
    ("said", "struck"),
    [
        ({}, "xxxxxxxx"),
        ({"after": 2, "times": 1}, "..x....."),
        ({"every": 3}, "..x..x.."),
        ({"after": 1, "every": 2, "times": 2}, "..x.x..."),
        ({"begin_s": 2.0, "end_s": 4.0}, "..xx...."),
        ({"probability": 0.5, "seed": 1}, "x..xxx.."),
        ({"probability": 0.5, "seed": 2}, "..xx...x"),
    ],
)
def test_a_rule_strikes_when_its_turn_comes(said: dict[str, Any], struck: str) -> None:
    clock = Clock()
    book = FaultRuleSet(clock)
    book.add(FaultRule("status", **said))
    found = ""
    for second in range(8):
        clock.now_s = float(second)
        found += "x" if triggers(book) else "."
    assert found == struck


def test_what_cannot_happen_is_not_counted() -> None:
    book = FaultRuleSet(Clock())
    book.add(FaultRule("status", after=1))
    assert list(book.triggered(POD, lambda rule: False)) == []
    assert [triggers(book), triggers(book)] == [0, 1]


def test_a_healed_rule_strikes_no_more_and_its_hits_stay_known() -> None:
    book = FaultRuleSet(Clock())
    first, second = book.add(FaultRule("status"), FaultRule("lose-answer", name="mine"))
    assert (first, second, triggers(book)) == ("status-1", "mine", 2)
    book.heal([first])
    assert triggers(book) == 1
    assert [hit.rule for hit in book.hits] == ["status-1", "mine", "mine"]
    with pytest.raises(ValueError, match="there is no rule 'status-1'; the active rules are: mine"):
        book.heal(["mine", "status-1"])
    assert list(book.standing) == ["mine"]


def test_rules_are_added_together_or_not_at_all() -> None:
    book = FaultRuleSet(Clock())
    with pytest.raises(ValueError, match="the rule 'a' already exists"):
        book.add(FaultRule("status", name="a"), FaultRule("delay", name="a"))
    with pytest.raises(ValueError, match="labels: "):
        book.add(FaultRule("status"), FaultRule("status", labels="a=b=c"))
    assert not book.standing


@pytest.mark.parametrize(
    ("said", "line"),
    [
        ({"fault": "explode"}, "fault: unknown fault 'explode'; use status, delay"),
        ({"fault": "api-status"}, "fault: write 'status': a rule names its fault without"),
        ({"fault": "delay", "code": 500}, "code: delay has no such parameter"),
        ({"fault": "status", "code": 418}, "code: 418 is not one of 403, 404"),
        ({"fault": "status", "code": 404}, "beyond: status 404 violates Kubernetes' guarantees"),
        ({"fault": "drop-event"}, "beyond: drop-event violates Kubernetes' guarantees"),
        (
            {"fault": "status", "verbs": "create"},
            "verbs: expected a tuple of strings, got 'create'",
        ),
        ({"fault": "status", "times": -1}, "times: -1 is less than 0"),
        ({"fault": "status", "every": 0}, "every: 0 is less than 1"),
        ({"fault": "status", "probability": 0}, "probability: 0 is not above 0 and at most 1"),
        ({"fault": "status", "begin_s": 2.0, "end_s": 1.0}, "end_s: 1.0 is not after 2.0"),
        ({"fault": "end-watch", "events": ("BOOKMARK",)}, "events: end-watch has no BOOKMARK"),
        ({"fault": "status", "events": ("ADDED",)}, "events: status has no ADDED"),
    ],
)
def test_a_rule_that_means_nothing_is_refused(said: dict[str, Any], line: str) -> None:
    with pytest.raises(Malformed) as refused:
        FaultRule(**said)
    assert str(refused.value).startswith(line)


def test_every_kind_says_whether_a_correct_client_survives_it() -> None:
    for name, kind in KINDS.items():
        made = FaultRule(fault=name, beyond=not kind.allowed)  # type: ignore[arg-type]
        assert (made.fault, bool(kind.meaning)) == (name, True)
