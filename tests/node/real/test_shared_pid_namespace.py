"""Containers that see each other's processes: what they reach, and what is left of them."""

import json
import os
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.node.real.site import Site, box

pytestmark = pytest.mark.system

SHARES = "shareProcessNamespace: true"
TRACES = "securityContext: {capabilities: {add: [SYS_PTRACE]}}"


@pytest.fixture(scope="module")
def zones() -> str:
    return "a"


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
        assert site.says("grep CapPrm /proc/1/status", "", SHARES).endswith(" " + "0" * 16)
    else:
        site.comes(lambda: sum("SYS_PTRACE" in each for each in site.events("NotEnforced")), 2)


@pytest.mark.parametrize("user", [0, 1000])
def test_what_is_written_to_the_first_processs_output_is_in_the_log(site: Site, user: int) -> None:
    if user:
        site.needs_root()
    script = "(echo out > /proc/1/fd/1) > /dev/null; exec sleep 999"
    site.running("a", script, f"securityContext: {{runAsUser: {user}}}")
    site.comes(lambda: site.log("a"), "out")
    site.needs_root()
    assert site.exec("a", "echo beside > /proc/1/fd/2") == ""
    site.comes(lambda: site.log("a"), "out beside")


def test_what_the_kernel_tells_of_the_machine_is_masked_but_for_the_privileged(site: Site) -> None:
    script = "cat /proc/interrupts /proc/keys /proc/timer_list 2>&- | wc -c; ls /sys/firmware"
    assert site.says(f"{script}; grep -c ' /proc/sys [^ ]* ro' /proc/mounts") == "0 1"
    if os.geteuid() == 0:
        assert not site.says(script, "securityContext: {privileged: true}").startswith("0")


def test_a_container_ends_with_its_program_and_takes_along_what_that_began(site: Site) -> None:
    site.pod("a", "setsid sleep 555 & exit 3", "", SHARES, box("other", "exec sleep 999"))
    site.wait("pod/a", lambda pod: "'exitCode': 3" in str(pod["status"]))
    site.comes(lambda: site.exec("a", "ps | grep -c '[5]55'", "other"), "0")


@pytest.mark.only_with("runc", "crun")
@pytest.mark.parametrize("image", ["pause", "kube-actors/web:1"])
def test_among_images_one_that_stands_in_has_the_machines_programs_and_nothing_else(
    site: Site, image: str
) -> None:
    probe = "readinessProbe: {httpGet: {port: 8080}, periodSeconds: 1}" * (image != "pause")
    site.running("a", "", f"image: '{image}', command: null, {probe}")
    with ExitStack() as stack:
        terminal = os.openpty()
        for end in terminal:
            stack.callback(os.close, end)
        private = (
            f"/etc/shadow /etc/passwd /var/log /usr/share {__file__} {os.ttyname(terminal[1])}"
        )
        script = f"for f in {private}; do ls -d $f /proc/*/root$f; done 2>&-; echo tried"
        assert site.exec("a", script) == "tried"


@pytest.mark.only_with("runc", "crun")
def test_a_command_is_not_run_on_the_machines_files_by_naming_an_image_that_stands_in(
    site: Site,
) -> None:
    site.pod("a", "true", "image: pause, imagePullPolicy: Never")
    site.wait("pod/a", lambda pod: "ErrImageNeverPull" in str(pod["status"]))
