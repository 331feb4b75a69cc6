"""The user and group IDs that this process may use: all, subordinate ones, or only its own."""

import os
import shutil
from contextlib import suppress
from pathlib import Path
from typing import Final

from kube_actors.host.children import run_child

Range = tuple[int, int]
"""The first ID and the number of IDs."""
_ALL: Final = (1 << 32) - 1


def mapped_ranges(kind: str = "uid") -> list[Range]:
    """Return the "uid" or "gid" values that exist in this process's user namespace."""
    try:
        numbers = list(map(int, Path(f"/proc/self/{kind}_map").read_text().split()))
    except FileNotFoundError:
        return [(0, _ALL)]
    return list(zip(numbers[::3], numbers[2::3], strict=True))


def is_real_root() -> bool:
    """Check whether this process is root of the machine, and not only of a user namespace."""
    return _is_root() and mapped_ranges() == [(0, _ALL)]


def has_other_ids() -> bool:
    """Check whether this process can give files and processes to other users."""
    return _is_root() and sum(count for _, count in mapped_ranges()) > 1


def has_subordinate_ids() -> bool:
    """Check for other IDs whose files the real user could not delete outside this namespace."""
    return has_other_ids() and not is_real_root()


def _is_root() -> bool:
    return hasattr(os, "geteuid") and os.geteuid() == 0


def user_name() -> str:
    """Return this user's name, or else the UID."""
    import pwd

    with suppress(KeyError):
        return pwd.getpwuid(os.geteuid()).pw_name
    return str(os.geteuid())


def parse_ranges(text: str, owners: tuple[str, ...]) -> list[Range]:
    """Return the ranges of these owners in the text of subuid(5), without overlapping ones."""
    ranges: list[Range] = []
    for owner, *numbers in (line.strip().split(":") for line in text.splitlines()):
        if owner in owners and len(numbers) == 2 and all(map(str.isdecimal, numbers)):
            first, count = map(int, numbers)
            if count and all(first >= at + size or at >= first + count for at, size in ranges):
                ranges.append((first, count))
    return ranges


def granted_ranges(kind: str) -> list[Range]:
    """Return the subordinate "uid" or "gid" values of this user, also from a directory service."""
    name, text = user_name(), ""
    with suppress(OSError):
        text = Path(f"/etc/sub{kind}").read_text(errors="replace")
    ranges = parse_ranges(text, (name, str(os.geteuid())))
    if not ranges and shutil.which("getsubids"):
        lines = run_child(["getsubids", *["-g"] * (kind == "gid"), name]).stdout.splitlines()
        text = "\n".join(b":".join(line.split()[1:]).decode(errors="replace") for line in lines)
        ranges = parse_ranges(text, (name,))
    return ranges


def map_subordinate_ids(pid: int) -> str:
    """Make this user root in a process's new user namespace, and the granted IDs its users from 1.

    Returns why that failed, or "".
    """
    for kind, own in (("uid", os.geteuid()), ("gid", os.getegid())):
        numbers, inside = [0, own, 1], 1
        for first, count in granted_ranges(kind):
            numbers += (inside, first, count)
            inside += count
        done = run_child([f"new{kind}map", str(pid), *map(str, numbers)])
        if done.returncode:
            return done.stderr.decode(errors="replace").strip() or f"new{kind}map failed"
    return ""
