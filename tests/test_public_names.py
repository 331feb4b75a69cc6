"""``dir``, ``help``, ``import *`` and a type checker see every public name, lazy ones too."""

import json
import pkgutil
import re
import subprocess
import sys
from importlib import import_module
from importlib.metadata import version
from pathlib import Path

import pytest

import kube_actors
from tests.docs.api_reference import CORE_API
from tests.test_dependencies import OPTIONAL

ROOT = Path(__file__).parent.parent
PUBLIC = [
    "kube_actors",
    "kube_actors.client.remote",
    "kube_actors.plugins",
    *(
        each.name
        for each in pkgutil.iter_modules(kube_actors.__path__, "kube_actors.")
        if each.ispkg and "._" not in each.name
    ),
]
NEED_AN_EXTRA = {
    f"kube_actors.{name}" for name in ("client.remote", "etcd", "net.grpc", "controllers.kwok")
}

# All packages are listed before any is documented, which loads its lazy names.
LOOK = """
import importlib, json, pydoc, re, sys
blocked, packages = json.loads(sys.argv[1])
sys.modules.update(dict.fromkeys(blocked))
listed = {name: dir(importlib.import_module(name)) for name in packages}
for name in packages:
    text, starred, hidden = pydoc.plain(pydoc.render_doc(sys.modules[name])), {}, []
    exec(f"from {name} import *", starred)
    for each in sys.modules[name].__all__:
        is_shown = re.search(rf"^    (class |async )?{each}\\b", text, re.MULTILINE)
        if not (each in listed[name] and each in starred and is_shown):
            hidden.append(each)
    print(json.dumps([name, sorted(hidden)]))
"""
WITHOUT_HTTPX = """
import pydoc, sys
sys.modules["httpx"] = None
import kube_actors
from kube_actors import *
print(pydoc.plain(pydoc.render_doc(kube_actors)))
from kube_actors import connect
"""


def test_the_version_is_that_of_the_distribution() -> None:
    assert kube_actors.__version__ == version("kube-actors")


def test_the_manual_lists_exactly_the_names_that_a_public_package_exports() -> None:
    page = (ROOT / "docs" / "low-level.md").read_text(encoding="utf-8")
    core = {path.rpartition(".")[2] for paths in CORE_API.values() for path in paths}
    packages = re.findall(r"^::: (\S+)\n    options: \{members: \[(.*)\]\}", page, re.MULTILINE)
    listed = core | set(re.findall(r"\w+", page.partition("\n## ")[2]))
    assert packages
    for package, members in packages:
        assert set(members.split(", ")) <= set(import_module(package).__all__) <= listed, package


@pytest.mark.system
def test_dir_help_and_a_star_import_show_every_name_and_need_no_extra() -> None:
    packages = [name for name in PUBLIC if name not in NEED_AN_EXTRA]
    command = [sys.executable, "-c", LOOK, json.dumps([OPTIONAL, packages])]
    done = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True)
    assert dict(map(json.loads, done.stdout.splitlines())) == {name: [] for name in packages}


@pytest.mark.system
def test_only_connect_itself_needs_its_extra() -> None:
    command = [sys.executable, "-c", WITHOUT_HTTPX]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    remedy = "needs httpx: pip install 'kube-actors[operators]'"
    assert "class Cluster(" in done.stdout
    assert re.search(rf"DependencyError: .*{re.escape(remedy)}\n$", done.stderr)


@pytest.mark.system
def test_mypy_knows_every_name_and_rejects_others(tmp_path: Path) -> None:
    lines = []
    for number, package in enumerate(PUBLIC):
        names = import_module(package).__all__
        lines += [f"from {package} import {name} as {name}_{number}" for name in names]
        lines.append(f"from {package} import misspelt as misspelt_{number}")
    (tmp_path / "program.py").write_text("\n".join(lines))
    # From the project's root, to reuse the cache of `make check`.
    command = [sys.executable, "-m", "mypy", "--strict", str(tmp_path)]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    errors = re.findall(r"program\.py:\d+: error: (.*?)(?:;.*)?  \[", done.stdout)
    assert errors == [f'Module "{package}" has no attribute "misspelt"' for package in PUBLIC]
