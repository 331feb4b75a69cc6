"""Runs that are forked from a checkpoint, and the fallback to runs from boot."""

import os
import select
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from random import Random
from typing import Any

import execnet
import pytest
from attrs import evolve

from kube_actors.node.runtimes.process.descriptors import pidfd_open
from kube_actors.operators import (
    InjectionPoint,
    InvalidTest,
    JudgedRecord,
    OperatorTest,
    Program,
    Verdict,
    read_deployment,
    run_once,
    search,
    search_scenarios,
)
from kube_actors.operators.plan.definition import variant
from kube_actors.operators.search import checkpoints
from kube_actors.operators.search.checkpoints import Checkpoints, can_fork, worthwhile_steps
from tests.operators import widgets
from tests.operators.corpus import FOLDER, NAMES, RESIZE, SETUP, example_test
from tests.operators.scripts import ORDER, script

pytestmark = [
    pytest.mark.linux("forked runs"),
    pytest.mark.filterwarnings("ignore:This process .* is multi-threaded"),
]

OPERATOR = """
import asyncio, os, tempfile, time
from framework import operate, put, settings
{start}
async def reconcile(client, database):
    config_map = settings(database)
    {reconcile}
    await put(client, config_map)
asyncio.run(operate(reconcile))
"""
RESTARTED = "os.listdir(tempfile.gettempdir()) or not tempfile.mkdtemp()"
AT_STEP_2 = [
    [InjectionPoint(fault, 2, "update", "configmaps", 1)]
    for fault in ("crash-before", "api-status:500", "conflict")
]


@pytest.fixture
def from_boot(monkeypatch: pytest.MonkeyPatch) -> list[object]:
    """Allows forks beside other tests' threads, and collects the runs that were not forked."""
    calls: list[object] = []

    def counted(*arguments: Any, **options: Any) -> JudgedRecord:
        calls.append(arguments)
        return run_once(*arguments, **options)

    monkeypatch.setattr("kube_actors.campaign.runner.forks._has_threads", lambda: False)
    monkeypatch.setattr(checkpoints, "run_once", counted)
    if not can_fork(example_test("kopf_twice")):
        pytest.skip("coverage or a debugger is running")
    return calls


def write_operator(folder: Path, start: str = "", reconcile: str = "") -> OperatorTest:
    (folder / "o.py").write_text(OPERATOR.format(start=start, reconcile=reconcile))
    program = Program(folder / "o.py", {"PYTHONPATH": str(FOLDER)})
    program.linger_s = 0
    options: Any = {"schedules": 1, "settle_s": 10, "without": ["idempotent"]}
    return OperatorTest(program, setup=SETUP, steps=[RESIZE], **options)


def run_forked(
    test: OperatorTest, verdict: Verdict, planned: Any
) -> tuple[list[JudgedRecord], set[int]]:
    """Return the records of forked runs with the planned faults, and the checkpoints that held."""
    arguments = verdict.fault_free, verdict.mask
    with Checkpoints(test, *arguments, worthwhile_steps(planned)) as forks:
        records = [forks.run(test, 0, faults, *arguments) for faults in planned]
        return records, forks._controls.keys() - forks._failed


def run_forked_and_from_boot(
    test: OperatorTest, planned: Any
) -> tuple[list[JudgedRecord], list[JudgedRecord], set[int]]:
    """Return the records of forked runs, those of runs from boot, and the checkpoints that held.

    ``planned`` is the faults of each run, or a function that chooses from the possible points.
    """
    verdict = search(test)
    if callable(planned):
        planned = [[point] for point in planned(verdict.possible)]
    records, usable = run_forked(test, verdict, planned)
    arguments = verdict.fault_free, verdict.mask
    return records, [run_once(test, 0, faults, *arguments) for faults in planned], usable


@pytest.mark.system
def test_a_run_forked_from_a_checkpoint_equals_the_same_run_from_boot(
    from_boot: list[object],
) -> None:
    planned = [
        [InjectionPoint("api-status:500", 0, "list", "databases", 1)],
        [InjectionPoint("crash-after", 1, "create", "configmaps", 1)],
        [InjectionPoint("kill:master", 1), InjectionPoint("kill:operator", 2)],
        [InjectionPoint("time-travel", 2, span=1)],
        [InjectionPoint("api-cut-watch", 2, "watch", "databases", 1)],
    ]
    records, expected, usable = run_forked_and_from_boot(
        example_test("kopf_twice", settle_s=10), planned
    )
    assert records == expected
    assert (usable, from_boot) == ({0, 1, 2}, [])
    assert [len(record.happened) for record in records] == list(map(len, planned))
    assert "final-state" in records[1].symptoms


def drawn_with(seed: int) -> Callable[[Sequence[InjectionPoint]], list[InjectionPoint]]:
    return lambda points: Random(seed).sample(points, min(12, len(points)))


@pytest.mark.soak
@pytest.mark.parametrize("name", sorted(set(NAMES) - {"hot_loop"}))
def test_forked_runs_equal_runs_from_boot_at_freshly_drawn_injection_points(
    name: str, from_boot: list[object], first_seed: int
) -> None:
    test = example_test(name, settle_s=10)
    records, expected, _ = run_forked_and_from_boot(test, drawn_with(first_seed))
    assert (records, from_boot) == (expected, []), f"SOAK_SEED={first_seed}"


def with_webhooks(masters: int) -> OperatorTest:
    program = Program(widgets.OPERATOR)
    program.linger_s = 4
    return OperatorTest(
        program,
        settle_s=15,
        deployment=read_deployment(widgets.manifests(), namespace="ops"),
        steps=[widgets.widget(size=3), widgets.widget(size=5)],
        faults=["crash-after", "kill"],
        masters=masters,
        schedules=1,
    )


def two_of_each_step(points: Sequence[InjectionPoint]) -> list[InjectionPoint]:
    by_step = ([point for point in points if point.step == step] for step in (1, 2))
    return [point for first, *_, last in by_step for point in (first, last)]


@pytest.mark.system
@pytest.mark.parametrize("masters", [1, 3])
@pytest.mark.usefixtures("no_workloads")
def test_forked_run_with_a_pod_threads_and_webhooks_equals_the_run_from_boot(
    masters: int, from_boot: list[object]
) -> None:
    records, expected, usable = run_forked_and_from_boot(with_webhooks(masters), two_of_each_step)
    assert records == expected
    assert (usable, from_boot) == ({0, 1, 2}, [])


@pytest.mark.soak
@pytest.mark.parametrize("masters", [1, 3])
def test_forked_runs_with_webhooks_equal_runs_from_boot_at_freshly_drawn_injection_points(
    masters: int, from_boot: list[object], first_seed: int
) -> None:
    records, expected, _ = run_forked_and_from_boot(with_webhooks(masters), drawn_with(first_seed))
    assert (records, from_boot) == (expected, []), f"SOAK_SEED={first_seed}"


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_runs_forked_from_one_checkpoint_do_not_share_temporary_files(
    folder: Path, from_boot: list[object]
) -> None:
    reconcile = (
        "path = tempfile.gettempdir() + '/seen'; open(path, 'ab', 0).write(b'x'); "
        "print(os.path.getsize(path))"
    )
    records, expected, usable = run_forked_and_from_boot(
        write_operator(folder, reconcile=reconcile), AT_STEP_2
    )
    assert records == expected
    assert (usable, records[0].log.split()[:3]) == ({0, 2}, ["1", "2", "3"])


@pytest.mark.system
@pytest.mark.parametrize(
    ("start", "reconcile"),
    [
        ("", "config_map['metadata']['labels'] = {'pid': str(os.getpid())}"),
        ("if time.monotonic() % 4096 < 0.1: raise SystemExit", ""),
    ],
    ids=["does not repeat itself", "has restarted"],
)
@pytest.mark.usefixtures("no_workloads")
def test_a_nondeterministic_operator_is_forked_from_a_checkpoint_taken_before_it_starts(
    folder: Path, from_boot: list[object], start: str, reconcile: str
) -> None:
    test = write_operator(folder, start, reconcile)
    records, usable = run_forked(test, search(test), AT_STEP_2)
    assert (usable, from_boot) == ({0}, [])
    assert all(record.happened for record in records)


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_a_run_starts_from_boot_if_its_seed_differs_or_the_checkpoint_process_has_died(
    folder: Path, from_boot: list[object]
) -> None:
    test = write_operator(folder)
    verdict = search(test)
    record = verdict.fault_free
    mask = verdict.mask
    faults = AT_STEP_2[0]
    assert record.timing
    other = variant(test, test.steps[::-1])
    timing = evolve(record.timing, steps_s=(0, 5, 5))
    with Checkpoints(test, record, mask, [2]) as forks:
        forked_record = forks.run(other, 0, faults, None, mask, timing=timing)
        assert not from_boot
        assert forks.run(test, 1, faults, record, mask).seed == len(from_boot) == 1
        first = forks.run(test, 0, faults, record, mask)
        os.killpg(forks._pid, signal.SIGKILL)
        assert forks.run(test, 0, faults, record, mask) == first
    assert len(from_boot) == 2
    assert not forks._directory.exists()
    assert forked_record == run_once(other, 0, faults, None, mask, timing=timing)


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_runs_of_generated_scenarios_are_forked_from_a_checkpoint(
    folder: Path, from_boot: list[object]
) -> None:
    operator = write_operator(folder).operator
    test = OperatorTest(operator, setup=SETUP, example=RESIZE, schedules=1)
    verdict = search_scenarios(test, scenarios="delete", budget=2)
    assert (verdict.runs, verdict.missed, from_boot) == (2, 0, [])


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_unsupported_call_in_a_forked_run_is_reported_with_its_line(
    folder: Path, from_boot: list[object]
) -> None:
    test = write_operator(folder, f"if {RESTARTED}: os.fork()")
    with pytest.raises(InvalidTest, match=r"it forks a process at .*o\.py:4"):
        search(test, explore=True)
    assert not from_boot


def test_runs_that_use_python_callbacks_are_not_forked_from_a_checkpoint(
    from_boot: list[object],
) -> None:
    async def function(*_: object) -> None:
        pass

    assert can_fork(example_test("kopf_twice", expect={"kind": "Database"}))
    assert not can_fork(example_test("kopf_twice", always=lambda objects: True))
    assert not can_fork(example_test("kopf_twice", steps=[function]))
    assert not can_fork(OperatorTest(Program(function)))


IN_A_WORKER = """
import threading
from kube_actors.campaign.runner import can_fork
alone, stop = can_fork(), threading.Event()
threading.Thread(target=stop.wait).start()
channel.send((alone, can_fork()))
stop.set()
"""


@pytest.mark.system
def test_runs_fork_from_a_checkpoint_in_an_xdist_worker_unless_it_has_an_extra_thread() -> None:
    group = execnet.Group()
    try:
        worker = group.makegateway("popen//execmodel=main_thread_only")
        assert worker.remote_exec(IN_A_WORKER).receive(120) == (True, False)
    finally:
        group.terminate(30)


SMALL_COMMAND = """
from kube_actors.cli import main
from tests.operators.clusters import without_workloads
with without_workloads():
    main()
"""


def processes_with(marker: bytes) -> Iterator[int]:
    """Yield a pidfd for each process that has ``marker`` in its environment."""
    for directory in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            if marker in (directory / "environ").read_bytes():
                yield pidfd_open(int(directory.name))


@pytest.mark.system
@pytest.mark.parametrize(
    ("jobs", "number"),
    [(1, signal.SIGINT), (2, signal.SIGINT), (2, signal.SIGKILL)],
)
def test_signal_during_a_forked_run_leaves_no_processes_or_files(
    tmp_path: Path, jobs: int, number: signal.Signals
) -> None:
    # After a crash, the operator tells the test and then blocks for real.
    stuck = tmp_path / "stuck"
    os.mkfifo(stuck)
    notify = f"open({str(stuck)!r}, 'w').write(tempfile.gettempdir() + chr(10))"
    main = f"""
    import tempfile
    if {RESTARTED}: {notify}; os.read(os.pipe()[0], 1)
    any(polls()), api(MAPS, dict(metadata=dict(name="done"))), time.sleep(999)
    """
    script(tmp_path, main)
    (tmp_path / "order.yaml").write_text(ORDER)
    temporary = tmp_path / "tmp"
    temporary.mkdir()
    path = str(FOLDER.parents[1])
    env = os.environ | {"TMPDIR": str(temporary), "PYTHONPATH": path, "PYTHON_MARK": str(tmp_path)}
    options = "--explore --without idempotent --without no-leak --schedules 1 --settle 5"
    command = [sys.executable, "-c", SMALL_COMMAND, "test", "--python", str(tmp_path / "main.py")]
    command += [*options.split(), f"--step={tmp_path}/order.yaml", f"--jobs={jobs}"]
    with subprocess.Popen(command, env=env, start_new_session=True) as child:
        # The files of a forked run are one level deeper than those of a run from boot.
        directories = stuck.read_text().splitlines()  # Two jobs may write at once.
        assert {len(Path(each).relative_to(temporary).parts) for each in directories} == {3}
        marker = f"PYTHON_MARK={tmp_path}".encode()
        running = list(processes_with(marker))
        send_signal = os.killpg if number == signal.SIGINT else os.kill
        send_signal(child.pid, number)
        assert child.wait(15) == (130 if number == signal.SIGINT else -number)
    for pidfd in running:
        assert select.select([pidfd], [], [], 15)[0]
        os.close(pidfd)
    assert len(running) > 5
    assert not list(processes_with(marker))
    assert not list(temporary.iterdir())
