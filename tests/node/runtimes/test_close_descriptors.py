"""A pause process closes its descriptors with one system call, where the kernel has it."""

import subprocess
import sys

import pytest

PROGRAM = """
import os, sys
from kube_actors.node.runtimes.process.sandbox.launcher import kernel

if kernel.libc.syscall(kernel._SYS_CLOSE_RANGE, 900, 900, 0) != 0:
    sys.exit(77)
{setup}
for number in (99, 100, 200):
    os.dup2(1, number)
kernel.close_descriptors(100)
print([number for number in (99, 100, 200) if os.path.lexists(f"/proc/self/fd/{{number}}")])
"""


@pytest.mark.system
@pytest.mark.linux("real pods")
@pytest.mark.parametrize(
    "setup", ["del os.closerange", "kernel._SYS_CLOSE_RANGE = -1"], ids=["system call", "fallback"]
)
def test_only_descriptors_below_the_first_stay_open(setup):
    command = [sys.executable, "-c", PROGRAM.format(setup=setup)]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    if result.returncode == 77:
        pytest.skip("this kernel has no close_range")
    assert result.stdout == "[99]\n", result.stderr
