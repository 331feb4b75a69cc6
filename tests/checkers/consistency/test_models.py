"""``sim check`` on small histories of sets, counters, identifiers, logs and locks."""

import pytest
from click.testing import CliRunner

from kube_actors.cli import main


def edn(text):
    """Write calls such as ``[fail|info|final] read > [1]`` as a sequential history."""
    lines = []
    for call in text.split(";"):
        request, _, result = call.partition(">")
        words = request.split()
        mark = words.pop(0) if words[0] in ("fail", "info", "final") else "ok"
        value = " ".join(words[1:]) or "nil"
        outcome = "ok :final? true" if mark == "final" else mark
        lines.append(f"{{:process 0 :type :invoke :f :{words[0]} :value {value}}}")
        lines.append(f"{{:process 0 :type :{outcome} :f :{words[0]} :value {result or value}}}")
    return "\n".join(lines)


@pytest.mark.parametrize(
    ("model", "text", "code", "output"),
    [
        ("g-set", "add 1; info add 2; info add 3; read > []; read > #{1 2}", 0, "valid"),
        ("g-set", "add 1; add 2; read > [2]", 1, "lacks 1 of 2"),
        ("g-set", "info add 1; final read > [1]; final read > []", 1, "differ in [1]"),
        ("g-set", "fail add 1; read > [1]", 1, "validity"),
        ("g-set", "read > [1]; add 1", 1, "validity"),
        ("g-set", "add [:a 1]; read [:b nil] > [:b [1]]", 1, "on key 'b'"),
        ("g-set", "read > []; add 1", 2, "no final read"),
        ("g-set", "add 1; final read > [1]; add 2; read > [1]", 2, "no final read"),
        ("g-counter", "add 1; final read > 1; add 2", 2, "no final read"),
        ("g-set", "read > 3", 2, "expected a list or a set"),
        ("g-set", "write 3", 2, "only add, read"),
        ("g-set", "info add 3", 2, "nothing to check"),
        ("register", "write 1; fail read; info read", 2, "no read completed"),
        ("register", "write 1; write 2", 2, "no read completed"),
        ("cas-register", "write 1; cas [1 2]", 0, "linearizable"),
        ("set", "add 1; fail read", 2, "no read completed"),
        ("counter", "add 1; fail read", 2, "no read completed"),
        ("append", "txn [[:append 1 1]]; fail txn [[:r 1 nil]]", 2, "no read completed"),
        ("append", "txn [[:append 1 1] [:r 1 nil]] > [[:append 1 1] [:r 1 [1]]]", 0, "lineari"),
        ("list-append", "txn [[:append 1 1]]; fail txn [[:r 1 nil]]", 2, "no read completed"),
        ("lock", "acquire 7; fail acquire 8", 0, "linearizable"),
        ("lock", "acquire 7 > true", 2, "has the type :fail if it was refused"),
        ("broadcast", "broadcast {:a 1}; read > [{:a 1}]", 0, "valid"),
        ("broadcast", "broadcast 1; read > [1 1]", 1, "more than once"),
        ("pn-counter", "add 5; info add -2; info add 4; read > 0; read > 3", 0, "valid"),
        ("pn-counter", "add 5; info add -2; fail add -1; read > 4", 1, "sum to 5"),
        ("g-counter", "info add 2; final read > 0; final read > 2", 1, "convergence"),
        ("g-counter", "add 1; read > 2; add 1; read > 2", 1, "only 0 to 1"),
        ("g-counter", "add :x; read > 0", 2, "expected an integer"),
        ("counter", "add 1; info add 1; read > 2", 0, "valid"),
        ("counter", "add 1; read > 0; read > 1", 1, "only 1 to 1"),
        ("queue", "enqueue 1; info enqueue 2; dequeue > 1; final dequeue", 0, "valid"),
        ("queue", "enqueue 1; dequeue > 1; dequeue > 1; final dequeue", 0, "allowed: 1"),
        ("queue", "enqueue 1; info dequeue; final dequeue", 0, "unanswered dequeues: 1"),
        ("queue", "enqueue 1; enqueue 2; info dequeue; final dequeue", 1, "explain at most 1"),
        ("queue", "enqueue 1; fail dequeue; final dequeue", 1, "lost-element: 1 of 1"),
        ("queue", "enqueue 1; enqueue 1; dequeue > 1; final dequeue", 1, "1 of 2"),
        ("queue", "enqueue 1; dequeue", 2, "may have been lost"),
        ("queue", "final dequeue; enqueue 1", 2, "may have been lost"),
        ("queue", "dequeue > {:a 1}", 1, "nobody enqueued"),
        ("queue", "fail enqueue 1; dequeue > 1", 1, "invented-element"),
        ("queue", "dequeue > 1; enqueue 1", 1, "before enqueue 1"),
        ("queue", "enqueue 1; enqueue 2; drain > [2 1]", 0, "valid"),
        ("queue", "enqueue 1; enqueue 2; drain > [2]", 1, "missing: enqueue 1"),
        ("queue", "enqueue 1; enqueue 2; info drain; drain > []", 0, "dequeues: 2"),
        ("unique-ids", "generate > 1; generate > true; info generate", 0, "valid"),
        ("unique-ids", "generate > [1 2]; generate > [1 2]", 1, "both returned [1 2]"),
        ("log", "send 7 > 0; info send 8; poll 0 > []; poll 0 > [[0 7] [5 8]]", 0, "valid"),
        ("log", "send 7 > 0; send 8 > 0", 1, "agreement"),
        ("log", "send 7 > 0; poll 0 > [[0 7] [1 7]]", 1, "uniqueness"),
        ("log", "fail send 7; poll 0 > [[0 7]]", 1, "validity"),
        ("log", "send 7 > 1; send 8 > 0", 1, "order"),
        ("log", "send 7 > 0; poll 1 > [[0 7]]", 1, "order"),
        ("log", "send 7 > 0; send 8 > 1; poll 0 > [[1 8]]", 1, "skips offset 0"),
        ("log", "send 7 > 0; final poll 0 > []", 1, "lacks offset 0"),
        ("log", "commit 1; committed > 1; committed > 3", 1, "returned 3"),
        ("lock", "acquire 1; fail acquire 2; info release 1; acquire 3", 0, "linearizable"),
        ("lock", "acquire 1; release 2; acquire 3", 1, "NOT linearizable"),
        ("mutex", "acquire; release; release", 1, "NOT linearizable"),
        ("list-append", "txn [[:append 1 1] [:append 2 1]]; txn [[:r 2 nil]]", 1, "┌─▶ T1"),
        ("list-append", "txn [[:w 1 1]]", 2, "expected [append key element]"),
        ("stack", "add 1", 2, "is not one of"),
        ("list-append/si", "add 1", 2, "list-append/snapshot-isolation"),
    ],
)
def test_sim_check_gives_the_expected_verdict_for_each_model(model, text, code, output, tmp_path):
    path = tmp_path / "history.edn"
    path.write_text(edn(text))
    result = CliRunner().invoke(main, ["sim", "check", str(path), "--model", model])
    assert (result.exit_code, output in result.output) == (code, True), result.output


OWN_WORKLOAD = """
from kube_actors.lab import Request, Workload

class Own(Workload):
    def generate(self, random, id, client):
        return Request(id, "txn")

    def check(self, history):
        return f"the checker saw {[call.function for call in history]}"
"""


def test_only_a_workload_of_ones_own_gets_a_short_transaction_as_it_is(tmp_path):
    (workload := tmp_path / "own.py").write_text(OWN_WORKLOAD)
    (path := tmp_path / "history.edn").write_text(edn("txn [[:w 1 5]]; txn [[:r 1 6]]"))

    def check(model):
        return CliRunner().invoke(main, ["sim", "check", str(path), "--model", model]).output

    assert "the checker saw ['txn', 'txn']" in check(f"{workload}:Own")
    assert "NOT linearizable" in check("register")


@pytest.mark.parametrize(("options", "code"), [([], 2), (["--strict-cas"], 0)])
def test_a_failed_cas_counts_as_a_read_only_with_strict_cas(options, code):
    words = ["sim", "check", "-", "--model", "cas-register", *options]
    assert CliRunner().invoke(main, words, edn("write 1; fail cas [2 3]")).exit_code == code
