"""Histories are parsed, and malformed ones are rejected with their position."""

import json
import math
import os
from contextlib import suppress
from fractions import Fraction
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kube_actors.checkers.linearizability import (
    MODELS,
    HistoryError,
    Linearizability,
    Replay,
    RevisionRead,
    RevisionWrite,
    check,
    check_operations,
    explain,
    operations,
    read_history,
)
from kube_actors.checkers.linearizability.edn import EdnError, read_edn

W = "{:process 0, :type :invoke, :f :write, :value 1}\n"
T = "{:process 0, :type :invoke, :f :txn, :value [[:append 3 2] [:r 3 nil]]}\n"
OK = "{:process 0, :type :ok, :f :write, :value 1}\n"


@pytest.mark.parametrize(
    ("text", "model", "message"),
    [
        ("", "register", "line 1: no operation in the whole file"),
        (OK, "register", "line 1:1: process 0 completes write, which it never invoked"),
        (W + W, "register", "line 2:1: process 0 invokes write while its write of line 1:1 is"),
        (W + OK.replace("write", "read"), "register", "line 2:1: process 0 completes read but"),
        (W.replace("write", "cas"), "register", "line 1:1: register has no 'cas'; it knows read"),
        (W.replace("write", "cas"), "cas-register", "line 1:1: cas has the value 1, expected"),
        (W + OK.replace("1}", "2}"), "register", "line 2:1: write was invoked with 1 and comp"),
        (W.replace("1}", "[1 2 3]}"), "register", "line 1:1: write of a register has the value ["),
        (W + OK[:-2], "register", "line 2:1: { is never closed: the text ends"),
        ("[" + W, "register", "line 1:1: [ is never closed: the text ends"),
        (W + "}", "register", "line 2:1: } closes nothing"),
        (W + "5", "register", "line 2:1: expected an object, got 5"),
        (W.replace(":invoke", ":start"), "register", "line 1:1: type: expected one of invoke,"),
        (W.replace(":f :write,", ""), "register", "line 1:1: f: it is missing"),
        (W.replace("0,", "1.5,"), "register", "line 1:1: process: expected an integer or"),
        ('{"process": 0, "type": "invoke", "f": "read"', "register", "line 1:45: not JSON"),
        ('{"process": 0, "type": "ok", "f": "read"}', "register", "line 1: process 0 completes"),
        (W.replace(":process", ":f :w :process"), "register", "line 1:1: the map has a key twice"),
        (
            W.replace("1}", "9" * 5000 + "}"),
            "register",
            "line 1:47: a number of 5000 digits, at mo",
        ),
        ('{"process": ' + "9" * 5000 + "}", "register", "line 1:1: not JSON: a number of 5000 dig"),
        (
            W.replace("1}", "[" + "1 " * 5000 + "]}"),
            "register",
            "line 1:1: write of a register has",
        ),
        (T.replace("[[", "5 #_[["), "append", "line 1:1: txn of 5, expected a vector of [f key"),
        (T.replace(":append", ":inc"), "append", 'line 1:1: "inc" in a txn, it knows append, r, w'),
        (T.replace(":r 3", ":r 4"), "append", "line 1:1: a transaction over 2 keys (3, 4): keys"),
        (T.replace(":r 3", ":r [3]"), "append", "line 1:1: the key is [3], expected a scalar"),
        (T.replace("nil]]", "nil] 7]"), "append", "line 1:1: 7 in a txn, expected [f key value]"),
        (T.replace(":append", ":w"), "append", 'line 1:1: txn of a list has "w"; it knows append'),
        (T, "set", "line 1:1: set has no 'txn'; it knows add, read"),
        (T + T.replace("invoke", "ok").replace("2]", "9]"), "append", "line 2:1: txn was invoked"),
        (T.replace("[:r 3 nil]", "") + T.replace("invoke", "ok"), "append", "line 2:1: process 0"),
        ('{"process": 0, "process": 1}', "register", "line 1:1: not JSON: a name appears twice"),
        ('[{"process": 0,', "register", "line 1:"),
    ],
)
def test_malformed_history_is_rejected_with_its_position(
    text: str, model: str, message: str
) -> None:
    with pytest.raises(HistoryError) as caught:
        operations(read_history(text), MODELS[model])
    assert str(caught.value).startswith(message)
    assert "\n" not in str(caught.value)
    assert len(str(caught.value)) < 200


@pytest.mark.parametrize(
    ("text", "value"),
    [
        ("nil", None),
        ("[1 -2N 3.5M 1e3 true]", (1, -2, 3.5, 1000.0, True)),
        (r'"a\n\"\u00e9"', 'a\n"é'),
        (r"[\a \newline \u0041]", ("a", "\n", "A")),
        ("#{:a :b}", frozenset({"a", "b"})),
        ('{:a #inst "2020", :b #jepsen.history.Op{:x 1}} ; end', {"a": "2020", "b": {"x": 1}}),
        ("[#_ 1 2 #_#_ 3 4 5]", (2, 5)),
        ("(symbol, :kw/x)", ("symbol", "kw/x")),
        ("[1/3 -7/2 4/2 0x1F]", (Fraction(1, 3), Fraction(-7, 2), 2, 31)),
        ("[##Inf ##-Inf 1.0E10]", (math.inf, -math.inf, 1e10)),
        ('#object[java.lang.Object 0x3d1e "x"]', ("java.lang.Object", 0x3D1E, "x")),
        ('#:db{:id 1, :a/b 2, :_/c 3, "d" 4}', {"db/id": 1, "a/b": 2, "c": 3, "d": 4}),
        (r"[\formfeed \backspace \, \]]", ("\f", "\b", ",", "]")),
        (r"""[#"\d\"" #'a.b/c #<Atom@1 2>]""", (r'#"\d\""', "#'a.b/c", "#<Atom@1 2>")),
        ("^{:line 1} [^:private a]", ("a",)),
    ],
)
def test_edn_values_are_parsed(text: str, value: object) -> None:
    assert [placed.value for placed in read_edn(text)] == [value]


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("[1\n  )", "2:3: ) closes nothing"),
        ('\n "abc', "2:2: a string has no closing quote"),
        ("{:a}", "1:1: the map has a key without a value"),
        ("[1 #_]", "1:4: #_ is not followed by a value"),
        ("12x", "1:1: '12x' is neither a number nor a name"),
        ('"\\q"', "1:1: a string has the unknown escape \\q"),
        ("[" * 200, "1:101: brackets are nested more than 100 deep"),
        ("[1/0]", "1:2: '1/0' is neither a number nor a name"),
        ("##Nope", "1:1: '##Nope' is neither a number nor a name"),
        ("#:a{:b 1, :a/b 2}", "1:1: the map has a key twice"),
    ],
)
def test_invalid_edn_is_rejected_with_line_and_column(text: str, message: str) -> None:
    with pytest.raises(EdnError) as caught:
        list(read_edn(text))
    assert str(caught.value).startswith(message)


def test_events_inside_a_vector_keep_their_line_and_column() -> None:
    text = (
        "[{:type :invoke, :process 0, :f :write, :value 1}\n"
        " {:type :ok, :process 0, :f :write, :value 1}]\n"
        "{:type :invoke, :process 0, :f :write, :value [[2]]}\n"
    )
    positions = [event.where for event in read_history(text, keyed=False)]
    assert positions == ["line 1:2", "line 2:2", "line 3:1"]


@given(st.text(alphabet=st.sampled_from(list('{}[]()#_:\\"; \n1a,^.-'))) | st.text())
def test_arbitrary_text_is_parsed_or_rejected_without_a_crash(text: str) -> None:
    with suppress(HistoryError):
        operations(read_history(text), MODELS["register"])


@pytest.mark.system
@given(
    st.recursive(
        st.none() | st.booleans() | st.integers() | st.text(),
        lambda inner: st.lists(inner) | st.dictionaries(st.text(), inner),
    )
)
def test_arbitrary_json_is_parsed_or_rejected_without_a_crash(value: object) -> None:
    event = {"process": 0, "type": "invoke", "f": "write", "value": value}
    for text in (json.dumps(value), json.dumps(event), json.dumps([event])):
        with suppress(HistoryError):
            operations(read_history(text, format="json"), MODELS["key-value"])


def test_failed_operations_are_dropped_and_indeterminate_ones_stay_open() -> None:
    text = (
        W + OK.replace(":ok", ":fail") + W + OK.replace(":ok", ":info") + W.replace("0,", "7,", 1)
    )
    paired = operations(read_history(text), MODELS["register"])
    assert [(operation.process, operation.known) for operation in paired] == [
        (0, False),
        (7, False),
    ]


def test_key_is_read_from_the_key_field_or_from_key_value_pairs() -> None:
    pairs = read_history(W.replace("1}", "[:x 1]}"))
    field = read_history(W.replace("1}", "1, :key :x}"))
    assert (
        [(event.key, event.value) for event in pairs]
        == [(event.key, event.value) for event in field]
        == [("x", 1)]
    )
    cas = read_history(W.replace("write", "cas").replace("1}", "[1 2]}"))
    assert [(event.key, event.value) for event in cas] == [(None, (1, 2))]
    with pytest.raises(HistoryError, match="value is 1, expected \\[key value\\]"):
        read_history(W, keyed=True)


def test_a_transaction_on_one_key_is_one_operation() -> None:
    text = (
        T
        + T.replace("invoke", "ok").replace("nil", "[2]")
        + "{:process 1, :type :invoke, :f :txn, :value [[:r 3 nil]]}\n"
        "{:process 1, :type :ok, :f :txn, :value [[:r 3 [2]]]}\n"
        "{:process 0, :type :invoke, :f :txn, :value [[:append 3 4]]}\n"
        "{:process 0, :type :info, :f :txn, :value nil}\n"
    )
    events = read_history(text)
    assert [(event.function, event.key) for event in events[::2]] == [
        ("txn", 3),
        ("read", 3),
        ("append", 3),
    ]
    assert events[-1].key == 3
    judgement = check(events, MODELS["append"])
    assert judgement.verdict is Linearizability.LINEARIZABLE
    torn = read_history(text.replace("[[:r 3 [2]]]", "[[:r 3 []]]"))
    output = explain(check(torn, MODELS["append"]), MODELS["append"])
    assert output.startswith("NOT linearizable: 3 operations, as an append")
    assert "txn append 2, read → [2]" in output
    single = T.replace("[:append 3 2] [:r 3 nil]", "[:w 3 2]")
    written = read_history(single + single.replace("invoke", "ok"))
    assert check(written, MODELS["register"]).verdict is Linearizability.LINEARIZABLE


def test_serializable_read_must_match_the_state_at_its_revision() -> None:
    replay = Replay([RevisionWrite(2, "a", "1"), RevisionWrite(4, "a", None)])
    reads = [
        RevisionRead(1, "a", None, "one"),
        RevisionRead(3, "a", "1", "two"),
        RevisionRead(4, "a", "1", "three"),
        RevisionRead(9, "a", None, "four"),
    ]
    assert replay.wrong(reads) == [
        "three: 'a' was None at revision 4, read '1'",
        "four: read of 'a' at revision 9, but the last write has 4",
    ]
    with pytest.raises(ValueError, match="revision 2 writes key 'a' twice"):
        Replay([RevisionWrite(2, "a", "1"), RevisionWrite(2, "a", "2")])


def test_sim_check_exit_code_reflects_the_verdict(tmp_path: Path) -> None:
    from click.testing import CliRunner

    from kube_actors.cli.sim.check import check

    histories = Path(__file__).parent / "histories"

    def run(*arguments: object) -> tuple[int, str]:
        result = CliRunner().invoke(check, [str(argument) for argument in arguments])
        return result.exit_code, result.output

    code, output = run(histories / "stale-read.edn", "--model", "register")
    assert (code, "register has no 'cas'" in output) == (2, True)
    code, output = run(histories / "stale-read.edn", "--model", "cas-register")
    assert (code, "NOT linearizable" in output) == (1, True)
    code, output = run(histories / "independent-keys.edn", "--model", "cas-register")
    assert (code, output) == (0, "linearizable: 5 operations on 2 keys, as a cas-register\n")
    code, output = run(histories / "stale-read.edn", "--model", "cas-register", "--timeout", "1e-9")
    assert (code, "unknown: " in output) == (2, True)
    (tmp_path / "bytes").write_bytes(b"\n\xff\xfe")
    code, output = run(tmp_path / "bytes", "--model", "set")
    assert (code, "bytes: line 2: byte 0xff is not valid UTF-8" in output) == (2, True)
    (tmp_path / "failed").write_text(W + OK.replace(":ok", ":fail") + W)
    code, output = run(tmp_path / "failed", "--model", "register")
    assert (code, "no operation completed with :ok" in output) == (2, True)
    code, output = run(histories / "stale-read.edn", "--model", "cas-register", "--timeout", "nan")
    assert (code, "'nan' is not a number" in output) == (2, True)
    reading, writing = os.pipe()
    with open(reading, "rb"), open(writing, "wb"):
        code, output = run(f"/dev/fd/{reading}", "--model", "set", "--timeout", "0.01")
    assert (code, "while reading" in output) == (2, True)
    result = CliRunner().invoke(check, ["-", "--model", "register"], (W + OK).encode("utf-16"))
    assert (result.exit_code, "no read completed" in result.output) == (2, True)


JEPSEN = """\
#jepsen.history.Op{:index 0, :time 1, :type :invoke, :process 0, :f :write, :value VALUE}
{:type :info, :process :nemesis, :f :start, :value [:isolated {"n1" #{"n2"}, {:a 1} #{{:b 2}}}]}
#jepsen.history.Op{:index 2, :time 3, :type :ok, :process 0, :f :write, :value VALUE}
{:type :invoke, :process 1, :f :write, :value 7, :clock-offsets {"n1" -1/8, :n1 ##NaN}}
{:type :info, :process 1, :f :write, :value 7, :error [:timeout #inst "2026-03-04T05:06:07Z"],
 :exception #error {:via [{:type java.net.SocketTimeoutException, :message "Read \\"timed\\" out",
 :at [java.net.Socket$Input <init> nil -2]}], :data {:socket #object[java.net.Socket 0x5b1 "S"]}}}
{:type :invoke, :process 0, :f :cas, :value [VALUE VALUE]}
{:type :ok, :process 0, :f :cas, :value [VALUE VALUE]}
{:type :invoke, :process 0, :f :read, :value nil}
{:type :ok, :process 0, :f :read, :value READ}
"""


@pytest.mark.parametrize(
    ("written", "other"), [("1/3", "0.3333333333333333"), ("##NaN", "##Inf"), (":a", ":b")]
)
def test_a_history_as_jepsen_prints_it_gets_the_right_verdict(written: str, other: str) -> None:
    for read, verdict in ((written, Linearizability.LINEARIZABLE), (other, Linearizability.NOT)):
        events = read_history(JEPSEN.replace("VALUE", written).replace("READ", read))
        assert check(events, MODELS["cas-register"]).verdict is verdict


@pytest.mark.parametrize(
    "prefix",
    [
        "",
        "INFO  jepsen.util - ",
        "INFO [2026-03-04 05:06:07,890] jepsen worker 0 - jepsen.util ",
        "2026-03-04 05:06:07,890{GMT}\tINFO\t[jepsen worker 0] jepsen.util: ",
    ],
)
def test_every_layout_of_jepsens_log_is_read(prefix: str) -> None:
    lines = [
        ":nemesis\t:info\t:start\tnil",
        "0\t:invoke\t:cas\t[1 2]",
        "0\t:fail\t:cas\t[1 2]\tno: (",
    ]
    events = read_history("".join(f"{prefix}{line}\r\n" for line in lines))
    assert [(event.type, event.value) for event in events] == [("invoke", (1, 2)), ("fail", (1, 2))]


def test_indented_json_events_keep_their_line_numbers() -> None:
    events = [{"process": 0, "type": kind, "f": "read"} for kind in ("invoke", "ok")]
    array = read_history(json.dumps(events, indent=2))
    stream = read_history("\n".join(json.dumps(event, indent=2) for event in events))
    assert array == stream
    assert [event.where for event in (*array, *stream)] == ["line 2", "line 7", "line 1", "line 6"]


def long_wrong_history(writes: int) -> str:
    pairs = ((W + OK).replace("1}", f"{n % 5}}}") for n in range(writes))
    return "".join(pairs) + (W + OK).replace("write", "read").replace("1}", "99}")


def test_long_non_linearizable_history_shrinks_to_the_invalid_read() -> None:
    bad = check(read_history(long_wrong_history(2100)), MODELS["register"]).bad
    assert bad is not None
    assert [operation.result for operation in bad.operations] == [99]


def test_timed_out_shrinking_still_reports_the_invalid_operation() -> None:
    model = MODELS["register"]
    verdicts = []
    polls_after_verdict = []

    def expired() -> bool:
        polls_after_verdict.extend(verdicts)
        return bool(verdicts)

    history = operations(read_history(long_wrong_history(300)), model)
    judgement = check_operations(history, model, expired=expired, on_violation=verdicts.append)
    report = explain(judgement, model)
    assert 0 < len(polls_after_verdict) < 5
    assert "so that it cannot be: read → 99 (process 0, line 601:1)" in report
    assert len(report.splitlines()) < 150
