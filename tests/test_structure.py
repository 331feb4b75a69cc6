"""Package structure, checked on syntax trees: import cycles, and the APIs of packages.

Every import statement counts, also one for annotations only and one inside a function. The rules
are described in CONTRIBUTING; the layers are import-linter's (``make layers``).
"""

import ast
import functools
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path

import pytest

from tests.support.syntax_trees import parsed

pytestmark = pytest.mark.system

ROOT = Path(__file__).parent.parent
PACKAGES = sorted(
    each.name for each in (ROOT / "kube_actors").iterdir() if (each / "__init__.py").exists()
)

Modules = Mapping[str, ast.Module]
"""Syntax trees by the modules' dotted names; a package is named without ``__init__``."""


def module_name(path: Path) -> str:
    parts = path.relative_to(ROOT).with_suffix("").parts
    return ".".join(parts[:-1] if parts[-1] == "__init__" else parts)


@pytest.fixture(autouse=True, scope="module")
def _release_trees():
    """Syntax trees that stayed cached would slow every later garbage collection."""
    yield
    library.cache_clear()


@functools.cache
def library() -> Modules:
    paths = sorted((ROOT / "kube_actors").rglob("*.py"))
    return {module_name(path): parsed(path) for path in paths}


@functools.cache
def library_cycles() -> list[list[str]]:
    return cycles(library())


@functools.cache
def library_bypasses() -> list[str]:
    return api_bypasses(library())


def packages(modules: Modules) -> set[str]:
    return {name.rpartition(".")[0] for name in modules} - {""}


def bound(tree: ast.Module, modules: Iterable[str]) -> set[str]:
    """Find the names that a package's ``__init__`` exports, other than its own modules."""
    names: set[str] = set()
    lazy = [each for node in tree.body if isinstance(node, ast.If) for each in node.body]
    for node in (*tree.body, *lazy):
        if isinstance(node, ast.ImportFrom):
            names |= {
                alias.asname or alias.name
                for alias in node.names
                if f"{node.module}.{alias.name}" not in modules
            }
        elif isinstance(node, ast.ClassDef | ast.FunctionDef | ast.AsyncFunctionDef):
            names.add(node.name)
        elif isinstance(node, ast.Assign):
            names |= {each.id for each in node.targets if isinstance(each, ast.Name)}
    return names


def statements(tree: ast.AST) -> list[ast.AST]:
    """List the statements at any depth; unlike ``ast.walk``, skip the many expressions."""
    found = [tree]
    for node in found:
        for block in ("body", "orelse", "finalbody", "handlers", "cases"):
            found += getattr(node, block, ())
    return found


def imports(
    name: str, modules: Modules, exports: Mapping[str, set[str]]
) -> Iterator[tuple[str, str]]:
    """Yield what a module imports of ours: the module, and the name taken from it ("": itself)."""
    for node in statements(modules[name]):
        if isinstance(node, ast.Import):
            for alias in node.names:
                if alias.name in modules:
                    yield alias.name, ""
        elif isinstance(node, ast.ImportFrom) and node.module in modules:
            given = exports.get(node.module, set())
            for alias in node.names:
                inner = f"{node.module}.{alias.name}"
                if inner in modules and alias.name not in given:
                    yield inner, ""
                else:
                    yield node.module, alias.name


def imported(modules: Modules) -> dict[str, list[tuple[str, str]]]:
    """Map each module to its imports of ours; a name bound by ``__init__`` is the package's."""
    exports = {name: bound(modules[name], modules) for name in packages(modules) & set(modules)}
    return {name: sorted(set(imports(name, modules, exports))) for name in modules}


def cycles(modules: Modules) -> list[list[str]]:
    """Find the import cycles (strongly connected components, by Tarjan), each sorted."""
    graph = {
        name: sorted({to for to, _ in found} - {name}) for name, found in imported(modules).items()
    }
    numbers: dict[str, int] = {}
    lows: dict[str, int] = {}
    path: list[str] = []
    found: list[list[str]] = []

    def visit(name: str) -> None:
        numbers[name] = lows[name] = len(numbers)
        path.append(name)
        for to in graph[name]:
            if to not in numbers:
                visit(to)
                lows[name] = min(lows[name], lows[to])
            elif to in path:
                lows[name] = min(lows[name], numbers[to])
        if lows[name] == numbers[name]:
            cycle = [path.pop()]
            while cycle[-1] != name:
                cycle.append(path.pop())
            if len(cycle) > 1:
                found.append(sorted(cycle))

    for name in graph:
        if name not in numbers:
            visit(name)
    return sorted(found)


def api_bypasses(modules: Modules) -> list[str]:
    """Find imports of a file from another top-level package, which must use an ``__init__``."""
    inner = packages(modules)
    found = set()
    for name, taken_from in imported(modules).items():
        for to, taken in taken_from:
            package = to.rpartition(".")[0]
            if to in inner or name.split(".")[:2] == to.split(".")[:2]:
                continue
            offered = package in modules and to.rpartition(".")[2] in _offered(modules[package])
            if not (offered and not taken):
                found.add(f"{name} -> {to}")
    return sorted(found)


def _offered(tree: ast.Module) -> list[str]:
    """Return the names that a package's ``__init__`` imports or lists."""
    nodes = list(ast.walk(tree))
    listed = [node.value for node in nodes if isinstance(node, ast.Constant)]
    return [*listed, *(node.name for node in nodes if isinstance(node, ast.alias))]


@pytest.mark.parametrize("package", PACKAGES)
def test_no_file_imports_another_in_a_cycle(package: str) -> None:
    inside = f"kube_actors.{package}"
    assert [
        cycle for cycle in library_cycles() if any(each.startswith(inside) for each in cycle)
    ] == []


@pytest.mark.parametrize("package", [name for name in PACKAGES if name != "_base"])
def test_other_packages_reach_a_file_only_through_an_init(package: str) -> None:
    inside = f"kube_actors.{package}."
    assert [each for each in library_bypasses() if each.split(" -> ")[1].startswith(inside)] == []


def trees(**sources: str) -> Modules:
    return {name.replace("__", "."): ast.parse(source) for name, source in sources.items()}


@pytest.mark.parametrize(
    "back",
    [
        "from a.one import One",
        "def late():\n    from a.one import One",
        "from typing import TYPE_CHECKING\nif TYPE_CHECKING:\n    from a.one import One",
        "from a import one",
        "import a.one",
        "from a import One",
    ],
)
def test_a_cycle_is_found_however_it_is_closed(back: str) -> None:
    sample = trees(
        a="from a.one import One\n__all__ = ['One']", a__one="from a.two import Two", a__two=back
    )
    assert any({"a.one", "a.two"} <= set(cycle) for cycle in cycles(sample))
    straight = trees(a="from a.one import One", a__one="from a.two import Two", a__two="import os")
    assert cycles(straight) == []


def test_an_import_that_bypasses_a_package_api_is_found() -> None:
    sample = trees(
        a="from a.inner import One",
        a__inner="from a.inner import two\nfrom a.inner.one import One\n__all__ = ['One', 'two']",
        a__inner__one="",
        a__inner__two="from a.inner.one import One",
        a__inner__deep__three="from a.inner.one import One",
        b="from a.inner import One, two\nfrom a.inner.one import One as Another",
    )
    assert api_bypasses(sample) == ["b -> a.inner.one"]
