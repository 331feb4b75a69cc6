"""Each bug of the example ``orders`` shows under its fault, and the fixed version has none."""

import json
import re
import subprocess
from pathlib import Path

import pytest

from tests.fork_server import offline_module

pytestmark = [pytest.mark.system("redis-server"), pytest.mark.timeout(900)]

FOLDER = Path(__file__).parents[2] / "examples" / "orders"
FAULTS = {
    "postgres": {"fault": "container-exit"},
    "redis": {"fault": "pause", "for_s": 15},
    "worker": {"fault": "container-exit"},
}


def chaos_run(images, names, requests="requests.yaml"):
    """Run the README's command with one fault for each named workload, 20 s apart."""
    entries = [
        {"at_s": 3 + 20 * index, "targets": [f"pod[app={name}]"], **FAULTS[name]}
        for index, name in enumerate(names)
    ]
    command = f"chaos run -f deploy/ --images {images}"
    # At this rate the worker always has a task that a fault can interrupt.
    command += " --rate 2 --masters 1 --nodes 1 --repeats 0 --schedule - --json"
    done = subprocess.run(
        [*offline_module("kube_actors"), *command.split(), f"--requests={requests}"],
        input=json.dumps({"format": 1, "faults": entries}),
        cwd=FOLDER,
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode in (0, 1), done.stderr
    return json.loads(done.stdout), done.stderr


@pytest.mark.parametrize(
    ("name", "fate"), [("postgres", "lost"), ("redis", "applied twice"), ("worker", "lost")]
)
def test_a_fault_shows_its_bug(name, fate, tmp_path):
    impatient = tmp_path / "requests.yaml"
    impatient.write_bytes((FOLDER / "requests.yaml").read_bytes() + b"settle: 45s\nwatch: 10s\n")
    result, output = chaos_run("images.yaml", [name], impatient)
    # A fault may show a second bug: a paused Redis can hand a task to a closed connection.
    assert re.search(f"acknowledged writes (was|were) {fate}", str(result["findings"])), output
    assert len(result["findings"]) == 1, output
    if name == "redis":
        assert "web:80/orders (writes) is down whenever redis is" in output


def test_the_fixed_version_passes_under_all_three_faults():
    result, output = chaos_run("images-fixed.yaml", FAULTS)
    assert result["passed"], output
    assert "acknowledged writes" in result["checked"]
    assert any("TIME_WAIT" in note for note in result["notes"])
    assert result["injected"] == {"container-exit": 2, "pause": 1}
