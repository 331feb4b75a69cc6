"""Containers that see each other's processes: what they reach, and what is left of them."""

import json
from pathlib import Path

import pytest

from tests.node.real.site import Site, box

SHARES = "shareProcessNamespace: true"
TRACES = "securityContext: {capabilities: {add: [SYS_PTRACE]}}"


@pytest.fixture(scope="module", params=["process loopback", "runc loopback", "crun loopback"])
def mode(request: pytest.FixtureRequest) -> str:
    return str(request.param)


def test_no_process_that_a_tracer_sees_leads_to_the_machine(site: Site, tmp_path: Path) -> None:
    ways = f"for p in /proc/[0-9]*; do touch $p/root{tmp_path}/a $p/root/../../../..{tmp_path}/b"
    script = f"{ways} $p/cwd/../../../../../../../..{tmp_path}/c; done 2>&-; echo tried"
    assert site.says(script, TRACES, SHARES) == "tried"
    site.running("a")
    debugger = json.dumps(box("d", script, f"targetContainerName: c, {TRACES}"))
    added = f"spec: {{ephemeralContainers: [{debugger}]}}"
    site.patch("pods", "a", added, type="strategic", subresource="ephemeralcontainers")
    site.wait("pod/a", lambda pod: "exitCode" in str(pod["status"]))
    assert (site.log("a", "d"), list(tmp_path.iterdir())) == ("tried", [])
    if site.mode.startswith("process"):
        assert site.says("grep CapPrm /proc/1/status").endswith(" " + "0" * 16)
    else:
        site.comes(lambda: sum("SYS_PTRACE" in each for each in site.events("NotEnforced")), 2)


def test_a_container_ends_with_its_program_and_takes_along_what_that_began(site: Site) -> None:
    site.pod("a", "setsid sleep 555 & exit 3", "", SHARES, box("other", "exec sleep 999"))
    site.wait("pod/a", lambda pod: "'exitCode': 3" in str(pod["status"]))
    site.comes(lambda: site.exec("a", "ps | grep -c '[5]55'", "other"), "0")


def test_a_command_is_not_run_on_the_machines_files_by_naming_an_image_that_stands_in(
    site: Site,
) -> None:
    if site.mode.startswith("process"):
        pytest.skip("there every container has them")
    site.pod("a", "true", "image: pause, imagePullPolicy: Never")
    site.wait("pod/a", lambda pod: "ErrImageNeverPull" in str(pod["status"]))
