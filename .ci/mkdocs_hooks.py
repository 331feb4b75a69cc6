"""mkdocs hooks: generate the package list, and add the top-level pages."""

import ast
import atexit
import gc
import re
from collections.abc import Iterator
from pathlib import Path

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files

# The parsed package is millions of objects, and none is garbage.
gc.set_threshold(2_000_000)
atexit.register(gc.freeze)

ROOT = Path(__file__).parent.parent
LIBRARY = ROOT / "kube_actors"
TOP_LEVEL = {
    "ARCHITECTURE.md": "architecture.md",
    "CONTRIBUTING.md": "contributing.md",
    "SECURITY.md": "security-policy.md",
}


def on_files(files: Files, config: MkDocsConfig) -> Files:
    """Add the top-level pages, whose links into ``docs/`` become links to siblings."""
    for source, page in TOP_LEVEL.items():
        text = (ROOT / source).read_text(encoding="utf-8").replace("](docs/", "](")
        files.append(File.generated(config, page, content=text))
    return files


def on_page_markdown(markdown: str, **_: object) -> str:
    """Point links to top-level pages at their copies, and fill in the package list."""
    for source, page in TOP_LEVEL.items():
        markdown = markdown.replace(f"](../../{source}", f"](../{page}")
        markdown = markdown.replace(f"](../{source}", f"]({page}")
        markdown = markdown.replace(f"]({source}", f"]({page}")
    if "<!-- packages -->" in markdown:
        markdown = markdown.replace("<!-- packages -->", "\n\n".join(_packages()))
    return markdown


def _packages() -> Iterator[str]:
    """Yield a section for each top-level package, with the docstrings of all its folders."""
    for folder in sorted(path.parent for path in LIBRARY.glob("*/**/__init__.py")):
        source = (folder / "__init__.py").read_text(encoding="utf-8")
        docstring = (ast.get_docstring(ast.parse(source)) or "").replace("::\n", ":\n")
        if folder.parent != LIBRARY:
            yield f"#### {folder.relative_to(LIBRARY).as_posix()}/\n\n{docstring}"
        else:
            imports = ", ".join(f"`{name}`" for name in _imports(folder)) or "no other package"
            yield f"## {folder.name}\n\n{docstring}\n\nImports {imports}."


def _imports(package: Path) -> list[str]:
    """Return the other public packages that the import statements of ``package`` name."""
    source = "\n".join(path.read_text(encoding="utf-8") for path in package.rglob("*.py"))
    names = re.findall(r"^ *(?:from|import) kube_actors\.([a-z]\w*)", source, re.MULTILINE)
    return sorted(set(names) - {package.name})
