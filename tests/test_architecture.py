"""The pages on the internals are true: what they name exists, and every folder is described."""

import re
from configparser import ConfigParser
from pathlib import Path

ROOT = Path(__file__).parent.parent
LIBRARY = ROOT / "kube_actors"


def read(*pages: str) -> str:
    return "".join((ROOT / page).read_text(encoding="utf-8") for page in pages)


INVARIANTS = read("docs/internals/invariants.md")
TEXT = INVARIANTS + read(
    "ARCHITECTURE.md", "docs/internals/design.md", "docs/internals/packages.md"
)
_METHODS = ("benchmarks", "fidelity", "platforms", "security")
WHERE = read(
    "CONTRIBUTING.md",
    "docs/benchmarks.md",
    "docs/differences.md",
    *(f"docs/internals/{page}.md" for page in _METHODS),
)


def named(ending: str, text: str = TEXT) -> list[str]:
    """Find the relative paths in backquotes with that ending."""
    return [each for each in re.findall(r"`(\w[\w./]*)`", text) if each.endswith(ending)]


def test_every_file_that_is_named_exists() -> None:
    absent = [
        path
        for path in (*named(".py"), *named(".md"), *named(".py", WHERE))
        if not (ROOT / path).is_file() and not (LIBRARY / path).is_file()
    ]
    assert absent == []
    folders = named("/", WHERE)
    assert [p for p in folders if not ((LIBRARY / p).is_dir() or (ROOT / p).is_dir())] == []


def test_every_folder_has_a_docstring_for_the_package_list() -> None:
    files = LIBRARY.rglob("__init__.py")
    assert [path for path in files if not re.match(r'r?"""\S', path.read_text("utf-8"))] == []


def test_every_folder_that_is_named_exists() -> None:
    lines = dict.fromkeys(named("/"))
    known = {f"{path.parent.name}/" for path in LIBRARY.rglob("__init__.py")} | {"benchmarks/"}
    assert [each for each in lines if each.split("/")[-2] + "/" not in known] == []


def test_the_table_of_layers_is_that_of_the_import_contract() -> None:
    contracts = ConfigParser()
    contracts.read_string(read(".ci/layers.ini"))
    layers = contracts[contracts.sections()[1]]["layers"].strip().splitlines()
    rows = re.findall(r"^\| (`[\w`, ]+`) \|", read("ARCHITECTURE.md"), re.MULTILINE)
    assert [row.replace("`", "").replace(",", " |") for row in rows] == layers


def test_every_invariant_names_who_keeps_it_and_who_shows_it() -> None:
    rows = re.findall(r"^\| (?!Invariant \|).*", INVARIANTS, re.MULTILINE)
    assert len(rows) > 10
    silent = [row for row in rows if not named(".py", row.split("|")[-2])]
    assert silent == []


def test_the_readme_links_to_files_that_exist() -> None:
    links = re.findall(r"\]\(([^)#]+)", read("README.md"))
    assert len(links) > 10
    assert [link for link in links if not (ROOT / link).is_file()] == []


def test_the_readme_shows_the_client_file_of_the_example() -> None:
    code = read("examples/redis-sentinel/client.py").partition('"""\n\n')[2]
    assert f"```python\n{code}```" in read("README.md")


def test_paths_are_found_in_a_text() -> None:
    text = "See `store/disk/log.py`, `store/` and code such as `a.b`."
    assert named(".py", text) == ["store/disk/log.py"]
    assert named("/", text) == ["store/"]


def test_every_package_has_a_folder_of_tests() -> None:
    packages = {path.parent.name for path in LIBRARY.glob("[!_]*/__init__.py")}
    assert {name for name in packages if not any(ROOT.glob(f"tests/{name}/**/test_*.py"))} == set()
