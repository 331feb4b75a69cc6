"""Copies out of a writable layer the files that a command has added to its working directory."""

import os
import re
import shutil
import stat
import sys
import tempfile


def keep_new_files(uppers: dict[str, str], directory: str, outputs: str) -> None:
    """Copy the regular files that ``directory`` lacks, and those that ``outputs`` matches.

    ``uppers`` is that of a ``WritableLayer``, and ``outputs`` is a regular expression for relative
    paths. Hidden files stay behind: one more in .git or .venv can change what the others mean.
    """
    for lower, upper in uppers.items():
        common = os.path.commonpath([lower, directory])
        if common not in (lower, directory):
            continue
        for folder, _, names in os.walk(upper + directory[len(lower) :]):
            for source in (f"{folder}/{name}" for name in names):
                target = lower + source[len(upper) :]
                path = os.path.relpath(target, directory)
                is_output = bool(re.fullmatch(outputs, path))
                is_hidden = re.search(r"(^|/)(\.|__pycache__/)", path)
                if is_output or not (is_hidden or os.path.lexists(target)):
                    try:
                        _copy(source, target, replaces=is_output)
                    except OSError as error:
                        sys.stderr.write(f"sandbox: {path} is not kept: {error.strerror}\n")
                elif outputs and not is_hidden and os.path.isfile(source):
                    sys.stderr.write(f"sandbox: the change to {path} is discarded\n")


def _copy(source: str, target: str, *, replaces: bool) -> None:
    """Copy a regular file, whole or not at all, and never through a symbolic link."""
    mode, folder = os.lstat(source).st_mode, os.path.dirname(target)
    if not stat.S_ISREG(mode) or os.path.realpath(folder) != folder:
        return
    os.makedirs(folder, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix=".", dir=folder) as scratch:
        copy = shutil.copyfile(source, f"{scratch}/file")
        os.chmod(copy, mode & 0o777)
        (os.replace if replaces else os.link)(copy, target)
