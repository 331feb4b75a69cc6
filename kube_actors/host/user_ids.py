"""Finds which user and group IDs this process may use: all, subordinate IDs, or only its own."""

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
    """Check whether this process can ``chown`` files to other users, and run processes as them."""
    return _is_root() and sum(count for _, count in mapped_ranges()) > 1


def has_subordinate_ids() -> bool:
    """Check whether this user namespace has subordinate IDs.

    Outside the namespace, the real user cannot delete the files of those IDs.
    """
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
    """Parse the ID ranges of ``owners`` from the text of subuid(5), with each ID only once.

    The order must not change, because the owners of stored files depend on it: the ranges come as
    in the text, followed by the remainders of overlapping ranges.
    """
    ranges: list[Range] = []
    overlapping: list[Range] = []
    for owner, *numbers in (line.strip().split(":") for line in text.splitlines()):
        if owner in owners and len(numbers) == 2 and all(map(str.isdecimal, numbers)):
            listed = int(numbers[0]), int(numbers[1])
            is_new = _without(listed, ranges) == [listed]
            (ranges if is_new else overlapping).append(listed)
    for listed in overlapping:
        ranges += _without(listed, ranges)
    return ranges


def _without(whole: Range, taken: list[Range]) -> list[Range]:
    """Return the parts of an ID range that overlap none of the ``taken`` ranges."""
    parts, start, end = [], whole[0], sum(whole)
    for first, count in (*sorted(taken), (end, 0)):
        if start < min(first, end):
            parts.append((start, min(first, end) - start))
        start = max(start, first + count)
    return parts


def granted_ranges(kind: str) -> list[Range]:
    """Return this user's subordinate "uid" or "gid" ranges, including a directory service's."""
    name, text = user_name(), ""
    with suppress(OSError):
        text = Path(f"/etc/sub{kind}").read_text(errors="replace")
    ranges = parse_ranges(text, (name, str(os.geteuid())))
    if not ranges and shutil.which("getsubids"):
        lines = run_child(
            ["getsubids", *(["-g"] if kind == "gid" else []), name]
        ).stdout.splitlines()
        text = "\n".join(b":".join(line.split()[1:]).decode(errors="replace") for line in lines)
        ranges = parse_ranges(text, (name,))
    return ranges


def mapping_command() -> str:
    """Return a command prefix that runs a program with all of this user's subordinate IDs."""
    if max(len(granted_ranges("uid")), len(granted_ranges("gid"))) > 1:
        return "podman unshare"  # The option --map-auto takes only the first range.
    return "unshare --map-auto --map-root-user"


def login_group() -> str | None:
    """Return the name of the user's primary group, if this process runs under a different group.

    That happens after ``newgrp``. Otherwise the result is None.
    """
    import grp
    import pwd

    try:
        gid = pwd.getpwuid(os.geteuid()).pw_gid
        return None if gid == os.getegid() else grp.getgrgid(gid).gr_name
    except KeyError:
        return None


def map_subordinate_ids(pid: int) -> str:
    """Write the ID maps of a process's new user namespace. Return why that failed, or "".

    This user becomes root, and the user's subordinate IDs become the IDs from 1 on.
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
