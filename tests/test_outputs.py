"""Every command and function that writes a user's file, against every kind of destination."""

import errno
import json
import os
import re
import shlex
import subprocess
import sys
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

import click
import pytest
from click.testing import CliRunner

from kube_actors import BlockingCluster, operators
from kube_actors.apiserver.audit import LogFile, LogLimits
from kube_actors.campaign import append_accepted
from kube_actors.cli import main
from kube_actors.serialization import output_files
from tests.chaos.test_verdict import app
from tests.lab.maelstrom import maelstrom_workload_node
from tests.operators.test_acceptance import CRASH, finding

FOREIGN = '{"written by": "another program"}\n'
BUG = "--scenario same-timeouts --mutant 'uses a fixed election timeout'"
REPLAY = "sim replay 0 --scenario raft-3 --schedule {inputs}/no-faults.json"
SAVE = "store snapshot save --kubeconfig {inputs}/kubeconfig"
RESTORE = "store snapshot restore {inputs}/snapshot"
COMPARE = "lab compare {inputs}/experiment.json"
LAB_RUN = "lab run primary-backup --mutant backup-reads --fault none --duration 1 --shrink-time 0"
CHAOS = "chaos run -f {inputs}/app.json --masters 1 --max-errors 0 --fault pod-kill --jobs 1"
MAELSTROM = "lab maelstrom -w echo --duration 0.2 --faults none --nodes 1 --report={directory} -- "
MAELSTROM += shlex.join([sys.executable, "-I", "-S", maelstrom_workload_node.__file__, "echo"])


class Output(NamedTuple):
    """A command line, or a function of the path and a running cluster.

    ``name`` is the file's, also where the user gives only its ``{directory}``.
    """

    write: str | Callable[[str, BlockingCluster], object]
    name: str = "file"
    is_private: bool = False
    is_slow: bool = False


def operator_report(path, cluster):
    found = finding(CRASH, wrote="pods")
    found.record.log = "the operator's log"
    verdict = operators.Verdict(operators.JudgedRecord(0), operators.Mask(), [found])
    operators.write_report(verdict, os.path.dirname(path))


FILES = {
    "write_kubeconfig": Output(
        lambda path, cluster: cluster.write_kubeconfig(path), is_private=True
    ),
    "run --kubeconfig": Output(
        "run --runtime simulated --nodes 0 --kubeconfig={path} -- true",
        is_private=True,
        is_slow=True,
    ),
    "store snapshot save": Output(SAVE + " {path}", is_private=True),
    "append_accepted": Output(lambda path, _: append_accepted(path, {finding(CRASH).id: "why"})),
    "sim replay --report": Output(REPLAY + " --report={path}", is_slow=True),
    "sim replay --trace": Output(REPLAY + " --trace={path}", is_slow=True),
    "sim shrink --out": Output(f"sim shrink 0 {BUG} --time 1ms --out={{path}}", is_slow=True),
    "lab explore --trace": Output(
        "lab explore two-phase-commit/commits-on-majority --trace={path}"
    ),
    "lab compare --csv": Output(COMPARE + " --csv={path}"),
    "lab compare --json": Output(COMPARE + " --json={path}"),
    **{
        f"lab compare --plot {name}": Output(COMPARE + " --plot={path}", name, is_slow=True)
        for name in ("a.svg", "a.png", "a.pdf")
    },
    "lab run --report": Output(LAB_RUN + " --seed 11 --jobs 1 --report={directory}", "junit.xml"),
    "write_report": Output(operator_report, "report.html"),
}
DIRECTORIES = {
    "lab run": FILES["lab run --report"],
    "lab maelstrom": Output(MAELSTROM),
    "test": FILES["write_report"],
    "sim run": Output(
        f"sim run {BUG} --seed 0 --jobs 1 --shrink-time 0 --report={{directory}}", is_slow=True
    ),
    "chaos run": Output(CHAOS + " --no-shrink --report={directory}", is_slow=True),
    "examples": Output("examples site_operator --to={directory}"),
    "store snapshot restore": Output(RESTORE + " --data-dir={directory}"),
    "pki init": Output("pki init {directory}"),
}


def each(table):
    def marks(name, output):
        linux = [pytest.mark.linux("addresses in 127.0.0.0/8")] * (name == "pki init")
        return [pytest.mark.system] * output.is_slow + linux

    rows = [pytest.param(row, id=name, marks=marks(name, row)) for name, row in table.items()]
    return pytest.mark.parametrize("output", rows)


@pytest.fixture(scope="module")
def cluster():
    with BlockingCluster(masters=1, nodes=0, runtime="simulated") as running:
        yield running


@pytest.fixture(scope="module")
def inputs(tmp_path_factory, cluster):
    directory = tmp_path_factory.mktemp("inputs")
    experiment = {"sweep": {"protocol": ["abd"]}, "seeds": "0..0", "warmup_s": 0, "duration_s": 0.2}
    files = {
        "experiment.json": experiment | {"plot": ["latency_p50_ms"]},
        "no-faults.json": {"format": 1, "faults": []},
        "app.json": {"apiVersion": "v1", "kind": "List", "items": app("web")},
        "kubeconfig": cluster.cluster.kubeconfig,
    }
    for name, value in files.items():
        (directory / name).write_text(json.dumps(value))
    (directory / "snapshot").write_bytes(cluster.snapshot())
    return directory


@pytest.fixture
def write(tmp_path, inputs, cluster, monkeypatch):
    """Return a function that writes an output, and returns what was printed or raised."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setattr("tempfile.tempdir", str(inputs))

    def write(output, directory="."):
        path = f"{directory}/{output.name}"
        if callable(output.write):
            try:
                output.write(path, cluster)
            except (OSError, ValueError) as error:
                return str(error)
            return ""
        line = output.write.format(path=path, directory=directory, inputs=inputs)
        return CliRunner().invoke(main, shlex.split(line), catch_exceptions=False).output

    return write


def contents(directory="."):
    return {path: path.read_bytes() for path in Path(directory).rglob("*") if path.is_file()}


def fail_writes(monkeypatch, error, after=0):
    """Make the writes below the working directory fail, but for the first few."""
    allowed = iter(range(after))

    def sync_file(descriptor):
        status = os.fstat(descriptor)
        is_below = any(os.path.samestat(status, path.lstat()) for path in Path().rglob("*"))
        if is_below and next(allowed, None) is None:
            raise error

    monkeypatch.setattr(output_files, "sync_file", sync_file)


@each(FILES)
def test_home_and_a_dangling_link_are_followed_and_a_rerun_works(output, write):
    link, target = Path(output.name), Path("new/parents/target")
    link.symlink_to(target)
    printed = write(output, "~")
    assert target.exists(), printed
    assert not re.search("cannot (write|be written)", write(output))
    assert (link.is_symlink(), os.listdir(target.parent)) == (True, ["target"])


@each(FILES)
def test_an_empty_file_is_filled_and_keeps_its_mode_unless_it_gets_secrets(output, write):
    path = Path(output.name)
    path.touch()
    path.chmod(0o664)
    write(output)
    assert path.read_bytes()
    assert path.stat().st_mode & 0o777 == (0o600 if output.is_private else 0o664)


@each(FILES)
def test_another_programs_file_is_refused_by_name(output, write):
    Path(output.name).write_text(FOREIGN)
    assert output.name in write(output)
    assert Path(output.name).read_text() == FOREIGN


@each(FILES)
def test_a_full_disk_leaves_the_old_file_and_its_siblings(output, write, monkeypatch):
    for suffix in ("", ".new", ".part", ".tmp"):
        Path(output.name + suffix).write_text("\n")
    before = contents()
    fail_writes(monkeypatch, OSError(errno.ENOSPC, "No space left"))
    assert "No space left" in write(output)
    assert contents() == before


@each(FILES)
def test_a_pipe_gets_the_content_and_stays_a_pipe(output, write):
    os.mkfifo(output.name)
    with open("received", "wb") as file, subprocess.Popen(["cat", output.name], stdout=file) as cat:
        try:
            write(output)
            cat.wait(10)
        finally:
            cat.kill()
    assert Path("received").read_bytes()
    assert Path(output.name).is_fifo()


@each(DIRECTORIES)
def test_a_rerun_in_a_directory_replaces_only_our_own_files(output, write):
    printed = write(output, "~/a/b")
    ours = contents("a/b").keys()
    assert len(ours) > 3, printed
    assert "cannot write" not in write(output, "a/b")
    assert contents().keys() == ours
    # The two main files would be refused before the run.
    theirs = [path for path in ours if path.name not in ("report.html", "junit.xml")]
    for path in theirs:
        path.write_text(FOREIGN)
    write(output, "a/b")
    assert [path for path in theirs if path.read_text() != FOREIGN] == []


def commands_with_reports(command, *words):
    if any("--report" in parameter.opts for parameter in command.params):
        yield " ".join(words)
    if isinstance(command, click.Group):
        context = click.Context(command)
        for name in command.list_commands(context):
            yield from commands_with_reports(command.get_command(context, name), *words, name)


def test_every_command_with_a_report_is_in_the_tables():
    # For a command whose report is a directory, a row for one of its files is not enough.
    assert set(commands_with_reports(main)) - DIRECTORIES.keys() == {"sim replay"}
    assert "sim replay --report" in FILES


def test_a_maelstrom_log_holds_one_run_and_the_users_file_stays(write):
    for _ in range(2):
        write(Output(MAELSTROM))
        assert Path("n0.log").read_text().split().count("init") == 1
    Path("n0.log").write_text(FOREIGN)
    for _ in range(2):
        write(Output(MAELSTROM))
        assert Path("n0.kube-actors.log").read_text().split().count("init") == 1
    assert Path("n0.log").read_text() == FOREIGN


@pytest.mark.system
@pytest.mark.parametrize("name", ["a.svg", "a.png", "a.pdf"])
def test_a_plot_destroys_no_other_figure(name, write):
    from matplotlib.figure import Figure

    output = FILES[f"lab compare --plot {name}"]
    Figure((7.5, 3)).savefig(name)
    before = contents()
    assert write(output).startswith(f"error: --plot: {name} cannot be written")
    assert contents() == before


@pytest.mark.parametrize("name", ["m1.key", "m1.crt"])
@pytest.mark.linux("addresses in 127.0.0.0/8")
def test_pki_issue_names_the_file_that_is_in_its_way(name, write):
    write(Output("pki init pki"))
    Path("pki", name).write_text(FOREIGN)
    assert f"{name} already exists" in write(Output("pki issue pki m1"))


@pytest.mark.linux("addresses in 127.0.0.0/8")
def test_a_failed_directory_is_reported_by_the_name_that_the_user_gave(write, monkeypatch):
    fail_writes(monkeypatch, OSError(errno.ENOSPC, "No space left"))
    assert write(Output("pki init new")) == "error: cannot write new: No space left\n"


def test_a_refusal_comes_before_the_run(write):
    Path("junit.xml").write_text('<?xml version="1.0" encoding="utf-8"?><testsuites/>')
    assert write(FILES["lab run --report"]).startswith("error: --report: junit.xml cannot be")
    assert write(Output(COMPARE + " --csv=a --json=./a")).startswith("error: --csv and --json")


@pytest.mark.parametrize(
    ("line", "after"),
    [
        ("pki init new", 4),
        (SAVE + " new", 0),
        (RESTORE + " --data-dir new", 0),
        ("pki issue pki --etcd me", 1),
        ("examples web", 0),
        ("test --save-config --dry-run --runs 3", 0),
    ],
)
@pytest.mark.linux("addresses in 127.0.0.0/8")
def test_an_interrupt_leaves_no_part_that_blocks_the_next_attempt(line, after, write):
    write(Output("pki init pki"))
    Path("kube-actors-test.yaml").write_text("operator: ./mine\n")
    before = contents()
    with pytest.MonkeyPatch.context() as patch, suppress(KeyboardInterrupt):
        fail_writes(patch, KeyboardInterrupt(), after)
        write(Output(line))
    assert contents() == before
    printed = write(Output(line))
    assert contents() != before, printed


@pytest.mark.parametrize(
    "name",
    ["shutdown", "nodes/node-1/pods/web.yaml", "pki/ca.key", "pki/ca.crt", "etcd/ca.crt", "audit"],
)
def test_a_cluster_does_not_start_over_another_programs_files(name, write):
    Path(name).parent.mkdir(parents=True, exist_ok=True)
    Path(name).write_text(FOREIGN)
    Path("policy").write_text("{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: None}]}")
    line = "run --runtime simulated --data-dir=~ --kubeconfig config --audit-log-path audit"
    line += " --audit-policy-file policy --etcd-listen https://127.0.0.1:0 -- true"
    error = write(Output(line)).splitlines()[-1]
    assert (error[:6], name in error, Path(name).read_text()) == ("error:", True, FOREIGN), error


def test_rotation_of_the_audit_log_moves_no_link(tmp_path, capfd):
    for name, target in (("file", "audit.log"), ("stream", "/dev/stdout")):
        (tmp_path / name).symlink_to(target)
        log = LogFile(tmp_path / name, LogLimits(size_bytes=3))
        log.write_now([b"a\n", b"b\n"], 0.0)
        log.close()
        assert (tmp_path / name).is_symlink()
    assert ((tmp_path / "file").read_text(), capfd.readouterr().out) == ("b\n", "a\nb\n")


@pytest.mark.parametrize(
    ("line", "name"),
    [
        (LAB_RUN.replace("--fault none", "--seed 11 --jobs 1"), "seed-11.schedule.json"),
        (
            MAELSTROM.replace("--faults none", "").replace("--report={directory}", "{more}"),
            "schedule.json",
        ),
    ],
    ids=["lab run", "lab maelstrom"],
)
def test_a_report_never_replaces_the_schedule_that_was_given(line, name, write):
    line, names = line if "{more}" in line else line + " {more}", [name]
    for _ in range(2):  # The second time, the user edits the file that the first time wrote.
        Path(names[-1]).write_text(edited := '{"format": 1, "faults": [  ]}')
        before = contents().keys()
        printed = write(Output(line.format(more=f"--report=. --schedule={names[-1]}")))
        assert [Path(each).read_text() for each in names] == [edited] * len(names)
        names.append(names[-1].replace(".json", ".kube-actors.json"))
        assert Path(names[-1]) in contents().keys() - before, printed
