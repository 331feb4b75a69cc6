"""The import paths from before the testing packages moved lead to today's objects."""

import re
import sys
from importlib import import_module
from importlib.util import find_spec, module_from_spec
from pathlib import Path

import kube_actors
from kube_actors._compat.layout import MOVED_MODULES, MOVED_NAMES


def test_moved_names_come_with_import_star():
    for old in ("simulation", "debug", "network", "lab.real"):
        scope = {}
        exec(f"from kube_actors.{old} import *", scope)
        for new, names in MOVED_NAMES[old].items():
            for name in names.split():
                expected = getattr(import_module(f"kube_actors.{new}"), name)
                assert getattr(scope[name], "__name__", scope[name]) == getattr(
                    expected, "__name__", expected
                )


def test_moved_modules_are_reached_through_their_old_parents():
    for old, new in MOVED_MODULES.items():
        parent, _, name = f"kube_actors.{old}".rpartition(".")
        scope = {}
        exec(f"from {parent} import {name}", scope)
        module = vars(scope[name]).get("__target__", scope[name])
        assert module is import_module(f"kube_actors.{new}")


def test_the_package_uses_no_old_path():
    old = re.compile(rf"kube_actors\.({'|'.join(map(re.escape, MOVED_MODULES))})\b")
    paths = Path(kube_actors.__file__).parent.rglob("*.py")
    assert [
        p for p in paths if p.parent.name != "_compat" and old.search(p.read_text("utf-8"))
    ] == []


def test_folder_left_by_a_moved_package_does_not_hide_its_alias(tmp_path, monkeypatch) -> None:
    (tmp_path / "soak" / "__pycache__").mkdir(parents=True)
    monkeypatch.setattr(kube_actors, "__path__", [*kube_actors.__path__, str(tmp_path)])
    monkeypatch.delitem(sys.modules, "kube_actors.soak", raising=False)
    spec = find_spec("kube_actors.soak")
    module = module_from_spec(spec)
    spec.loader.exec_module(module)
    assert callable(module.run_sweep)
