"""Compares two API responses, ignoring details that come from the Go implementation."""

import re
from collections.abc import Iterator

from tests.apiserver.recorded.scenes.playing import FOLDER, PANIC

_SAME = {
    # How Go prints a struct.
    r"Invalid value: (\[?\{.*?\}\]?|null): ": "Invalid value: ",
    r"Duplicate value: \{.*": "Duplicate value",
    r"; resolution errors: .*": "",
    r"(?<=is not allowed to update fields other than )(?s:.*)": "",
    # The order of bindings.
    r"Rules\[\d+\]": "Rules[]",
}
# The order of Go's maps.
_LISTED = re.compile(r"(?<=forbidden): \[|, (?=\w+ [\w-]+ (?:usage|limit) |\S+ max limit)|\]$")


def _facts(lines: list[str]) -> set[str]:
    text = "\n".join(lines)
    for pattern, plain in _SAME.items():
        text = re.sub(pattern, plain, text)
    return {part for line in text.split("\n") for part in _LISTED.split(line) if part}


def differences(got: list[str], recorded: list[str]) -> Iterator[str]:
    """Give a line for each; of another verdict only that, with the refusal."""
    if recorded in (got, [PANIC]):
        return
    ours, theirs = _facts(got), _facts(recorded)
    if got[0] != recorded[0]:
        said = next((each[-1] for each in (recorded, got) if each[0] >= "4"), "")
        yield f"{got[0]} for {recorded[0]} {said}"
    else:
        yield from (f"missing {line}" for line in sorted(theirs - ours))
        yield from (f"surplus {line}" for line in sorted(ours - theirs))


def known_differences(subject: str) -> list[str]:
    """Return the patterns of the lines that are known."""
    lines = (FOLDER / "differences.txt").read_text().splitlines()
    rows = (line.partition(": ") for line in lines if line and line[0] != "#")
    return [pattern for subjects, _, pattern in rows if subject in subjects.split()]
