"""The formats of Porcupine's test data, in histories written for this test, through the command."""

from pathlib import Path

import pytest
from click.testing import CliRunner

from kube_actors.checkers.linearizability import HistoryError, read_history
from kube_actors.cli.sim.check import check

LOG = """INFO  jepsen.core - Worker 0 starting
INFO  jepsen.util - 0\t:invoke\t:read\tnil
INFO  jepsen.util - 0\t:ok\t:read\tnil
INFO  jepsen.util - 0\t:invoke\t:write\t3
INFO  jepsen.util - :nemesis\t:info\t:start\tnil
INFO  jepsen.util - 1\t:invoke\t:cas\t[3 4]
INFO  jepsen.util - 0\t:ok\t:write\t3
INFO  jepsen.util - 1\t:ok\t:cas\t[3 4]
INFO  jepsen.util - 2\t:invoke\t:cas\t[1 2]
INFO  jepsen.util - 2\t:fail\t:cas\t[1 2]
WARN  jepsen.core - Process 3 indeterminate
INFO  jepsen.util - 3\t:invoke\t:write\t5
INFO  jepsen.util - 3\t:info\t:write\t:timed-out
INFO  jepsen.util - 4\t:invoke\t:read\tnil
INFO  jepsen.util - 4\t:fail\t:read\t:timed-out
INFO  jepsen.util - 5\t:invoke\t:read\tnil
INFO  jepsen.util - 5\t:ok\t:read\t4
INFO  jepsen.util - 5\t:invoke\t:read\tnil
INFO  jepsen.util - 5\t:ok\t:read\t5
"""

KEYS = """{:process 0, :type :invoke, :f :get, :key "0", :value nil}
{:process 1, :type :invoke, :f :append, :key "1", :value "x 1 0 y"}
{:process 0, :type :ok, :f :get, :key "0", :value ""}
{:process 1, :type :ok, :f :append, :key "1", :value "x 1 0 y"}
{:process 0, :type :invoke, :f :put, :key "0", :value "a"}
{:process 1, :type :invoke, :f :get, :key "1", :value nil}
{:process 0, :type :ok, :f :put, :key "0", :value "a"}
{:process 1, :type :ok, :f :get, :key "1", :value "x 1 0 y"}
{:process 0, :type :invoke, :f :get, :key "0", :value nil}
{:process 0, :type :ok, :f :get, :key "0", :value "a"}
"""


def run_check(tmp_path: Path, text: str, *options: str) -> tuple[int, str]:
    (tmp_path / "history").write_text(text)
    result = CliRunner().invoke(check, [str(tmp_path / "history"), *options])
    return result.exit_code, result.output


def test_jepsen_log_of_a_cas_register_is_checked(tmp_path: Path) -> None:
    strict = ("--model=cas-register", "--strict-cas")
    code, output = run_check(tmp_path, LOG, *strict)
    assert (code, output) == (0, "linearizable: 7 operations, as a cas-register\n")
    assert run_check(tmp_path, LOG, *strict, "--format=log")[0] == 0
    # A read of what nobody wrote; a swap that failed although the value was the old one; a write
    # that timed out, seen and then no more.
    assert run_check(tmp_path, LOG.replace(":ok\t:read\t4", ":ok\t:read\t9"), *strict)[0] == 1
    swapped = LOG.replace("2\t:invoke\t:cas\t[1 2]", "2\t:invoke\t:cas\t[4 2]")
    swapped = swapped.replace("2\t:fail\t:cas\t[1 2]", "2\t:fail\t:cas\t[4 2]")
    assert run_check(tmp_path, swapped, *strict)[0] == 1
    assert run_check(tmp_path, swapped, "--model=cas-register")[0] == 0
    stale_read = LOG + "".join(LOG.splitlines(keepends=True)[-4:-2])
    code, output = run_check(tmp_path, stale_read, *strict)
    assert (code, "NOT linearizable: 8 operations" in output) == (1, True)


def test_timed_out_cas_is_indeterminate_even_if_logged_as_failed() -> None:
    text = "INFO  jepsen.util - 0 :invoke :cas [1 2]\nINFO  jepsen.util - 0 :fail :cas :timed-out\n"
    events = read_history(text)
    assert [(event.type, event.value) for event in events] == [("invoke", (1, 2)), ("info", None)]


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("INFO  jepsen.util - 0 :invoke :read", "line 2:23: 2 words, expected :type :function"),
        ("INFO  jepsen.util - 0 :invoke :cas [1 2", "line 2:36: [ is never closed"),
        ("INFO  jepsen.util - 0 :begin :read nil", "line 2: type: expected one of invoke,"),
    ],
)
def test_malformed_log_line_is_rejected_with_its_position(line: str, message: str) -> None:
    with pytest.raises(HistoryError) as caught:
        read_history("INFO  jepsen.core - go\n" + line)
    assert str(caught.value).startswith(message)


def test_absent_key_reads_as_the_empty_string_only_with_the_initial_flag(tmp_path: Path) -> None:
    keyed = ("--model", "key-value")
    assert run_check(tmp_path, KEYS, *keyed, "--initial", "")[0] == 0
    assert run_check(tmp_path, KEYS, *keyed, "--initial", '""')[0] == 0
    code, output = run_check(tmp_path, KEYS, *keyed)
    assert (code, 'get → ""' in output) == (1, True)
    assert run_check(tmp_path, KEYS, *keyed, "--initial", "nil")[0] == 1
    deleted = KEYS + (
        '{:process 0, :type :invoke, :f :delete, :key "0", :value nil}\n'
        '{:process 0, :type :ok, :f :delete, :key "0", :value nil}\n'
        '{:process 0, :type :invoke, :f :get, :key "0", :value nil}\n'
        '{:process 0, :type :ok, :f :get, :key "0", :value ""}\n'
    )
    assert run_check(tmp_path, deleted, *keyed, "--initial", "")[0] == 0


@pytest.mark.parametrize(
    ("initial", "code"), [("0", 0), ("nil", 1), ("", 1), ('"0"', 1), ("0.0", 1), ("1", 1)]
)
def test_initial_flag_sets_the_first_value_of_a_register(
    tmp_path: Path, initial: str, code: int
) -> None:
    read = [
        '{"process": 0, "type": "invoke", "f": "read"}',
        '{"process": 0, "type": "ok", "f": "read", "value": 0}',
    ]
    text = "\n".join(read)
    for model in ("register", "cas-register"):
        assert run_check(tmp_path, text, "--model", model, "--initial", initial)[0] == code


@pytest.mark.parametrize(
    ("model", "initial", "message"),
    [
        ("set", "1", "--initial is for registers and key-value, not for set"),
        ("register", "1 2", "--initial: 1:1: 2 values, expected one"),
        ("register", "[1]", "--initial: [1] is not a scalar"),
        ("register", '"a', "--initial: 1:1: a string has no closing quote"),
    ],
)
def test_invalid_initial_value_is_a_usage_error(
    tmp_path: Path, model: str, initial: str, message: str
) -> None:
    code, text = run_check(tmp_path, LOG, "--model", model, "--initial", initial)
    assert code == 2
    assert message in text


def test_exhausted_time_or_memory_gives_an_unknown_verdict(tmp_path: Path) -> None:
    options = ("--model", "cas-register")
    for budget in ("--timeout=1e-9", "--memory=0.001"):
        code, output = run_check(tmp_path, LOG, *options, budget)
        assert code == 2
        assert output.startswith("unknown: 6 operations, 0 configurations looked at")
