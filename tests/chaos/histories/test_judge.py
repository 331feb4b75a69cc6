"""An inconclusive history does not pass, and a saved record gets the same verdict."""

import json

import pytest
from attrs import evolve

from kube_actors import chaos
from kube_actors.chaos.record import Operation, OperationHistory, read_record, write_record
from kube_actors.chaos.search.seeds import conclude
from tests.chaos.judge.records import PLAN, WEB, operations, record


def judged(history, plan=PLAN):
    result = conclude(plan, record(operations=history))
    return result.violation and (result.violation.invariant, result.violation.text)


def identifiers(count, **options):
    return operations("unique-ids", [("generate", None, n) for n in range(count)], **options)


def test_a_history_with_enough_concurrent_operations_passes_and_is_listed_as_checked():
    result = conclude(PLAN, record(operations=identifiers(30)))
    assert result.violation is None
    assert "consistency (unique-ids)" in result.evidence.checked


WRITES = [("write", n, None) for n in range(30)]

POISONED = [
    *(("enqueue", n, None) for n in range(15)),
    *[("dequeue", None)] * 3,
    *(("dequeue", None, n) for n in (*range(3, 15), None)),
]


@pytest.mark.parametrize(
    ("history", "reason"),
    [
        (identifiers(19), "only 19 of 19 operations succeeded"),
        (identifiers(30, overlap=False), "only 0 of 30 operations overlapped"),
        (operations("unique-ids", [("generate", None)] * 30), "only 0 of 30 operations succ"),
        (evolve(operations("register", WRITES), functions=("read",)), "no read succeeded"),
        (operations("list-append", [("txn", [["r", 1, None]], [["r", 1, []]])] * 30), "no trans"),
        (operations("queue", [("enqueue", n, None) for n in range(30)]), "never found the queue"),
        (operations("queue", POISONED), "3 of the acknowledged elements never came out"),
    ],
)
def test_a_history_with_too_few_successful_operations_to_check_fails(history, reason):
    invariant, text = judged(history)
    assert invariant == "unchecked-history"
    assert reason in text


def test_a_history_gets_the_same_verdict_after_its_record_is_saved_and_loaded(tmp_path):
    append, read = [["append", 1, 7]], [["r", 1, None]]
    steps = [("txn", append, append), ("txn", read, [["r", 1, [7, 8]]])]
    history = operations("list-append/read-committed", steps)
    saved = write_record(tmp_path / "run.json.gz", record(operations=history))
    assert judged(read_record(saved).operations) == judged(history)
    assert "nobody appended 8" in judged(history)[1]


def test_terminal_and_html_report_draw_the_transaction_cycle(tmp_path):
    def transaction(key, other):
        append = ["append", key, 1]
        return "txn", [["r", other, None], append], [["r", other, []], append]

    history = operations("list-append/serializable", [transaction(1, 2), transaction(2, 1)])
    results = [conclude(PLAN, record(operations=history))]
    headline, _ = chaos.headline(results, [])
    assert "invalid for list-append/serializable (G2)" in headline
    assert "  └───┘" in chaos.verdict_screen(results, [], headline, [])
    page = chaos.write_report(results, {}, tmp_path).read_text("utf-8")
    assert page.index("<pre>┌─▶ T1") < page.index("Timeline and logs of this run")


def test_a_generated_id_that_an_earlier_run_already_returned_is_a_violation():
    earlier = (Operation(1, "", "generate", 0, None, -2, -50.0, "ok", 3, -1),)
    history = identifiers(30)
    history = OperationHistory(history.model, WEB, (), history.operations, earlier)
    assert "in an earlier run" in judged(history)[1]


def test_a_history_logged_by_pods_can_contain_transactions():
    lines = [("invoke", None), ("ok", [7])]
    events = ({"process": 0, "type": t, "f": "txn", "value": [["r", 1, v]]} for t, v in lines)
    history = "\n".join(map(json.dumps, events))
    result = conclude(evolve(PLAN, model="list-append"), record(history=history))
    assert result.violation.invariant == "consistency"


def pods_history(*calls):
    events = (
        {"process": number, "type": kind, "f": function, "value": value}
        for number, (function, argument, outcome, result) in enumerate(calls)
        for kind, value in (("invoke", argument), (outcome, result))
    )
    return record(history="\n".join(map(json.dumps, events)))


def test_a_history_logged_by_pods_is_not_tested_if_no_read_succeeded():
    blind = pods_history(("write", 1, "ok", 1), ("read", None, "info", None))
    for plan in (PLAN, evolve(PLAN, model="register")):
        assert "was not judged" in conclude(plan, blind).not_measured


def test_ids_logged_by_pods_are_checked_for_uniqueness_without_a_model_option():
    twice = pods_history(*[("generate", None, "ok", 1)] * 2)
    assert conclude(PLAN, twice).violation.text.startswith("uniqueness")
