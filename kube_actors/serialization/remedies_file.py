"""The file of remedies, which users edit and make a part of their application.

Its first line has a digest of the rest. A later run replaces it only if that still matches, and no
kustomization names the file.
"""

import hashlib
import logging
import os
import re
from contextlib import suppress
from itertools import count
from pathlib import Path

from kube_actors.serialization.output_files import ANY_FILE, expand_home, write_output
from kube_actors.serialization.user_files import InputError, read_text

logger = logging.getLogger(__name__)

_KUSTOMIZATIONS = ("kustomization.yaml", "kustomization.yml", "Kustomization")


def write_remedies(path: Path, patches: str) -> Path:
    """Write patches to ``path``, or else as ``NAME.kube-actors.SUFFIX``, numbered if necessary.

    Returns the path that was written. Raises OutputError.
    """
    chosen = path = expand_home(path)
    text = _with_heading(patches)
    marks = (f".kube-actors-{number}" if number > 1 else ".kube-actors" for number in count(1))
    while not _is_replaceable(chosen, text):
        chosen = path.with_suffix(next(marks) + path.suffix)
    if chosen != path:
        logger.warning("%s is edited, in use or not ours: writing %s instead", path, chosen)
    return write_output(chosen, text, ANY_FILE)


def _with_heading(patches: str) -> str:
    digest = hashlib.sha256(patches.encode()).hexdigest()[:16]
    return f"# Written by kube-actors chaos run (digest {digest}).\n{patches}"


def _is_replaceable(path: Path, new: str) -> bool:
    if not os.path.isfile(path):
        return not os.path.isdir(path)
    try:
        old = read_text(path)
    except InputError:
        return False
    if old == new or not old.strip():
        return True
    return old == _with_heading(old.partition("\n")[2]) and not _is_in_kustomization(path)


def _is_in_kustomization(path: Path) -> bool:
    """Search the directories above a file: kustomize loads none from outside its own."""
    real = Path(os.path.realpath(path))
    for directory in {*real.parents, *Path(os.path.abspath(path)).parents}:
        for file in filter(os.path.isfile, (directory / name for name in _KUSTOMIZATIONS)):
            with suppress(InputError):
                text = read_text(file)
                words = re.findall(r"""[^\s"',\[\]{}]+""", text)
                if any(os.path.realpath(directory / word) == str(real) for word in words):
                    return True
                relative = os.path.relpath(real, directory)
                if " " in relative and relative in text:
                    return True
    return False
