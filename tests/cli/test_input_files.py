"""The files that commands take: read in any encoding, and rejected with their name and line."""

import re
import signal
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from kube_actors.campaign import Recording
from kube_actors.cli import main
from kube_actors.cli.image_catalogue import read_images
from kube_actors.cluster import Image, InvalidConfig
from kube_actors.selftest import find_scenario, parse_schedule, run_campaign

PAGE = (Path(__file__).parents[2] / "docs" / "file-formats.md").read_text(encoding="utf-8")
_, _, RULES, CATALOGUE = re.findall(r"```yaml\n(.*?)```", PAGE, re.DOTALL)
UP = ("up", "--listen", "127.0.0.1:0", "--masters", "1", "--nodes", "0")
ADD = ("chaos", "api", "add", "-f")
STAGE = "\n{apiVersion: kwok.x-k8s.io/v1alpha1, kind: Stage, metadata: {name: s}, spec: {a: 1}}"


@pytest.fixture(autouse=True)
def _no_logging_setup(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    for module in ("cluster_options", "node"):
        monkeypatch.setattr(f"kube_actors.cli.{module}.begin_log", lambda options: None)
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize(
    ("command", "text", "said"),
    [
        (ADD, "[]", "f has no rules"),
        (
            ADD,
            "- fault: delay\n- fault: delay\n  verb: [get]",
            'f, line 3: [1]: unknown field "verb"',
        ),
        (ADD, "fault: delay\n---\nfault: delay\ntimes: x", "f, line 4: times: expected an integer"),
        (ADD, "- {fault: delay, names: [" + "a" * 70_000 + "]}", "limit of 65,536 bytes"),
        ((*UP, "--images"), "", "f: expected image names with their commands"),
        ((*UP, "--images"), "a: [x]\nb: sleep 1", "f, line 2: b: expected a command as a list"),
        ((*UP, "--images"), "a.io/b:1:\n  env:\n    A: 1", "f, line 3: a.io/b:1.env.A: expected a"),
        ((*UP, "--images"), "a:\n  command: [x]", 'f, line 2: a: unknown field "command"'),
        (
            (*UP, "--images"),
            "a:\n  stopSignal: STOP!",
            "f, line 2: a.stopSignal: expected a signal",
        ),
        ((*UP, "--images"), "a:\n  directories:\n    /x: gone", "f, line 3: a.directories./x: "),
        ((*UP, "-f"), "apiVersion: v1\nkind: Pod\nmetadata:\n  name: 1", "f, line 4: document 1: "),
        ((*UP, "--stages"), STAGE, "stages: f, line 2: stage s: "),
        ((*UP, "--stages"), "", "stages: f: no objects"),
        ((*UP, "--scheduler-config"), "a: 1\n---\nb: 2", "f, line 3: expected a single document"),
        ((*UP, "--authentication-config"), "a:\n\tb: 1", "f, line 2, column 1: not valid YAML"),
        (("sim", "replay", "1", "--schedule"), "# a\x0cb\n{}", "f, line 2: at_s: it is missing"),
    ],
    ids=lambda each: each[:30] if isinstance(each, str) else each[-1],
)
def test_a_wrong_file_is_one_line_with_its_name_and_line(
    command: tuple[str, ...], text: str, said: str
) -> None:
    Path("f").write_text(text, encoding="utf-16", newline="\r\n")
    done = CliRunner().invoke(main, [*command, "f"])
    (line,) = done.stderr.splitlines()
    assert said in line
    assert (done.exit_code in (1, 2), done.stdout) == (True, "")


def test_the_documented_rules_are_read_from_standard_input(monkeypatch: pytest.MonkeyPatch) -> None:
    sent: list[Any] = []

    def ask(*_: Any, add: list[Any], **__: Any) -> dict[str, Any]:
        sent.extend(add)
        return {"rules": []}

    monkeypatch.setattr("kube_actors.cli.chaos._request_rules", ask)
    assert CliRunner().invoke(main, [*ADD, "-"], RULES.encode("utf-8-sig")).exit_code == 0
    assert sent[1:] == [{"fault": "delay", "userAgents": ["kubectl/*"], "delayS": 2}]


def test_the_documented_catalogue_gives_what_a_cluster_takes(tmp_path: Path) -> None:
    (public := tmp_path / "conf" / "public").mkdir(parents=True)
    Path("conf/images.yaml").write_text(CATALOGUE)
    assert read_images(Path("conf/images.yaml")) == {
        "shop": Image(("python3", "-m", "shop")),
        "registry.example/docs:1.2": Image(
            entrypoint=("python3", "-m", "http.server"),
            arguments=("8080",),
            env={"PYTHONUNBUFFERED": "1"},
            working_dir="/site",
            directories={"/site": public},
            stop_signal=signal.SIGINT,
            user="1000:100",
        ),
        "ghcr.io/dask/*": Image(),
        "site": Image(directories={"/usr/share/nginx/html": public}, base="nginx:1.27"),
    }


def test_up_and_node_hand_the_catalogue_on(monkeypatch: pytest.MonkeyPatch) -> None:
    given: list[Any] = []

    def stop(*arguments: Any, **options: Any) -> None:
        given.append(arguments[0].images if arguments else options["images"])
        raise InvalidConfig("far enough")

    monkeypatch.setattr("kube_actors.cli.cluster_options.Cluster", stop)
    monkeypatch.setattr("kube_actors.cli.node.NodeProcess", stop)
    for command in (UP, ("node", "--name", "n", "--join", "m=127.0.0.1:1", "--pki", ".")):
        CliRunner().invoke(main, [*command, "--images", "-"], "shop: [serve]")
    assert given == [{"shop": Image(("serve",))}] * 2


def test_schedules_and_recordings_survive_an_editor_on_windows() -> None:
    def saved(text: str) -> bytes:
        return f"{text}\n".replace("\n", "\r\n").encode("utf-16")

    schedule = '{"at_s": 0.0, "verb": "operations", "amount": 5.0}\n'
    (entry,) = parse_schedule(saved(schedule), find_scenario("raft-3"), 1).entries
    assert entry.fault.count == 5
    recording = Recording("raft-3", 1).to_json_lines()
    assert Recording.from_json_lines(saved(recording)).to_json_lines() == recording


def test_a_simulation_of_nothing_does_not_pass_silently() -> None:
    with pytest.raises(ValueError, match="at least one scenario and one seed"):
        run_campaign(["raft-3"], range(0), clock=float)
    done = CliRunner().invoke(main, ["sim", "shrink", "1", "--scenario=raft-3", "--schedule=-"], "")
    assert "note: <stdin> has no faults" in done.stderr
