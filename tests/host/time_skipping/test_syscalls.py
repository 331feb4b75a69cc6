"""The tracer's system call numbers agree with the kernel's header."""

import re
import subprocess

import pytest

from kube_actors.host.time_skipping.syscalls import Syscall, syscall_name
from tests.support.programs import find_program

NEWER_THAN_LINUX_5_10 = {"EPOLL_PWAIT2", "FUTEX_WAITV", "FUTEX_WAIT"}


@pytest.mark.system("gcc")
def test_each_syscall_number_matches_the_kernel_header():
    command = [find_program("gcc"), "-E", "-dM", "-include", "asm/unistd_64.h", "-"]
    macros = subprocess.run(command, input="", capture_output=True, text=True, check=True).stdout
    numbers = {name.upper(): int(n) for name, n in re.findall(r"__NR_(\w+) (\d+)", macros)}
    ours = {name: call.value for name, call in Syscall.__members__.items()}
    assert ours.keys() - numbers.keys() <= NEWER_THAN_LINUX_5_10
    assert {name: numbers.get(name, number) for name, number in ours.items()} == ours


def test_syscall_name_returns_the_name_or_else_the_number():
    assert [syscall_name(426), syscall_name(9999)] == ["io_uring_enter", "system call 9999"]
