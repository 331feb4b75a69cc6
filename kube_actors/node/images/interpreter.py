"""The Python installation that runs this process, as a container needs to see it."""

import json
import os
import site
import sys
import sysconfig
from collections.abc import Iterator
from contextlib import suppress
from functools import cache
from pathlib import Path
from urllib.parse import unquote, urlsplit

PYTHON = os.path.abspath(sys.executable)
"""The interpreter's path, normalized because ``..`` resolves differently inside a container."""


def python_environment() -> dict[str, str]:
    """Return the variables with which the interpreter finds the same packages in a container."""
    env = {"PYTHONPATH": os.pathsep.join(_python_path()), "PYTHONUSERBASE": _user_base()}
    return {name: value for name, value in env.items() if value}


@cache
def script_directories() -> tuple[str, ...]:
    """Return the directories of the interpreter and of its packages' console scripts."""
    user = [f"{base}/bin"] if (base := _user_base()) else []
    return tuple(dict.fromkeys((os.path.dirname(PYTHON), sysconfig.get_path("scripts"), *user)))


@cache
def missing_names() -> tuple[str, ...]:
    """Return which of the names ``python`` and ``python3`` the interpreter's directory lacks."""
    if sys.prefix != sys.base_prefix:
        return ()
    ours = Path(PYTHON)
    return tuple(n for n in ("python", "python3") if ours.with_name(n).resolve() != ours.resolve())


@cache
def site_directories() -> tuple[str, ...]:
    """Return the directories into which this interpreter's packages are installed."""
    user = [site.getusersitepackages()] if _user_base() else []
    return tuple(filter(os.path.isdir, (*site.getsitepackages(), *user)))


@cache
def python_paths() -> tuple[str, ...]:
    """Return the host paths of the interpreter and its packages, including editable installs."""
    paths = [sys.prefix, sys.base_prefix, str(Path(__file__).parents[3]), link := PYTHON]
    while os.path.islink(link):
        link = os.path.join(os.path.realpath(os.path.dirname(link)), os.readlink(link))
        paths.append(link)
    paths += (*script_directories(), *site_directories(), *_python_path())
    for directory in site_directories():
        paths += _editable_sources(Path(directory))
    forms = {form(path) for path in paths for form in (os.path.abspath, os.path.realpath)}
    return tuple(sorted(filter(os.path.exists, forms)))


def _editable_sources(directory: Path) -> Iterator[str]:
    for file in directory.glob("*.pth"):
        with suppress(OSError, ValueError):
            yield from (line for line in file.read_text("utf-8").splitlines() if line[:1] == "/")
    for file in directory.glob("*.dist-info/direct_url.json"):
        with suppress(OSError, ValueError, KeyError):
            origin = json.loads(file.read_bytes())
            if origin["dir_info"]["editable"]:
                yield unquote(urlsplit(origin["url"]).path)


def _python_path() -> list[str]:
    entries = os.environ.get("PYTHONPATH", "").split(os.pathsep)
    return [os.path.abspath(entry) for entry in entries if entry]


def _user_base() -> str:
    is_used = site.ENABLE_USER_SITE and os.path.isdir(site.getusersitepackages())
    return site.getuserbase() if is_used else ""
