"""The runner and the shrinker work on tasks and faults of any type."""

import os
import signal
from multiprocessing import Event, active_children
from random import Random

import pytest

from kube_actors.campaign import (
    Lost,
    Round,
    StatefulPool,
    keep_result,
    minimize,
    run_in_order,
    run_rounds,
)
from kube_actors.host import HelperDied


def test_results_keep_task_order_and_a_worker_crash_loses_only_its_task() -> None:
    overtaken = Event()

    def square(number: int) -> int:
        if number == 0:
            assert overtaken.wait(60)
        if number == 2:
            os._exit(7)
        if number == 3:
            overtaken.set()
        return number * number

    lost = Lost("the process that ran it died with code 7")
    assert list(run_in_order(square, range(5), jobs=2)) == [0, 1, lost, 9, 16]


@pytest.mark.linux("forked workers")
def test_a_dead_worker_is_noticed_although_its_child_holds_its_connection() -> None:
    reader, writer = os.pipe()

    def die(number: int) -> None:
        if not os.fork():
            os.close(writer)
            os.read(reader, 1)
        os._exit(7)

    with open(reader), open(writer, "w"):
        results = list(run_in_order(die, [1], jobs=2))
    assert results == [Lost("the process that ran it died with code 7")]


@pytest.mark.linux("forked workers")
def test_a_dead_worker_interrupts_the_other_runs_and_finished_results_are_kept() -> None:
    def run(number: int) -> int:
        if number == 0:
            signal.signal(signal.SIGINT, signal.default_int_handler)
            is_waiting.set()
            signal.pause()
        if number == 2:
            is_waiting.wait()
            os.kill(os.getpid(), signal.SIGKILL)
        return number

    is_waiting = Event()
    results = run_rounds(run, [Round(range(3), 2)])
    assert next(results) == (1, 1)
    with pytest.raises(ChildProcessError, match="was killed by SIGKILL"):
        results.close()


@pytest.mark.parametrize("jobs", [1, 2])
def test_a_kept_result_is_yielded_before_the_death_of_a_helper_is_raised(jobs: int) -> None:
    def run(number: int) -> str:
        keep_result("not yet repeated")
        raise HelperDied("the tracer died")

    results = run_rounds(run, [Round([1], jobs)])
    assert next(results) == (1, "not yet repeated")
    with pytest.raises(HelperDied):
        next(results)


def test_an_exception_in_a_worker_is_raised_and_no_worker_remains() -> None:
    before = active_children()
    with pytest.raises(ZeroDivisionError):
        list(run_in_order(lambda number: 1 / number, [1, 0, 2], jobs=2))
    assert active_children() == before


@pytest.mark.parametrize("seed", range(10))
def test_minimize_keeps_only_the_faults_needed_to_reproduce_the_failure(seed: int) -> None:
    needed = set(Random(seed).sample(range(1, 40), seed % 4))
    smallest = minimize(
        range(40),
        40,
        lambda faults: len(faults) if needed <= set(faults) else None,
        keep=lambda fault: fault == 0,
    )
    assert smallest.faults == (0, *sorted(needed))
    assert smallest.failure == len(needed) + 1


def test_a_stateful_worker_keeps_its_state_and_cleans_up_when_it_is_closed(tmp_path) -> None:
    def serve(channel):
        total = 0
        while (number := channel.receive()) is not None:
            total += number
            # The pool is closed before it has read the last result, which fits in no buffer.
            channel.send((total, bytes(4 << 20)))
        (tmp_path / "end").write_text(str(total))

    pool = StatefulPool(serve, 1)
    assert [result[0] for _, result in pool.results([1, 2])] == [1, 3]
    assert next(pool.results([3, 4]))[1][0] == 6
    pool.close()
    assert (tmp_path / "end").read_text() == "10"
