"""The decoder of x86-64 agrees with objdump, and its moved instructions keep their targets."""

import re
import subprocess
from pathlib import Path

import pytest

from kube_actors.host.time_skipping.instructions import decode
from tests.programs import find_program


@pytest.mark.system("objdump")
def test_lengths_and_targets_in_the_c_library_are_those_of_objdump():
    maps = Path("/proc/self/maps")
    found = re.search(r"/\S*x86.64\S*/libc\.so\S*", maps.read_text() if maps.exists() else "")
    if not found:
        pytest.skip("there is no glibc for x86-64")
    command = [find_program("objdump"), "-d", "--insn-width=15", found[0]]
    listing = subprocess.check_output(command, text=True)
    rows = re.findall(r"(?m)^ *(\w+):\t([\w ]+)\t(.*)", listing)
    wrong, rejected = [], 0
    for address, digits, text in rows:
        code = bytes.fromhex(digits)
        if not (instruction := decode(code + bytes(8), int(address, 16))):
            rejected += 1
            continue
        named = re.match(r"(?:j\w+|call) +([0-9a-f]+) <", text)
        expected = (code, int(named[1], 16) if named else None, bool(named) or "(%rip)" in text)
        if (instruction.code, instruction.target, bool(instruction.relative)) != expected:
            wrong.append(text)
    assert len(rows) > 100_000
    assert wrong == []
    assert rejected < len(rows) / 1000


@pytest.mark.parametrize(
    ("code", "moved"),
    [
        ("48c1e220", "48c1e220"),  # shl rdx, 32
        ("8025 00100000 df", "8025 000f0000 df"),  # and byte [rip+0x1000], 0xdf
        ("75 10", "0f85 0cffffff"),  # jne
        ("eb f0", "e9 edfeffff"),  # jmp
    ],
)
def test_a_moved_instruction_refers_to_the_same_place(code, moved):
    assert decode(bytes.fromhex(code), 0x1000).moved(0x1100) == bytes.fromhex(moved)
