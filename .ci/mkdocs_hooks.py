"""mkdocs hooks: generate the CLI reference and the package list, and add the top-level pages."""

import ast
import atexit
import gc
import html
import inspect
import re
from collections.abc import Iterator
from pathlib import Path

import click
from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files

from kube_actors.cli import main
from kube_actors.cli.sections import SectionedCommand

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
    """Point links to top-level pages at their copies, and fill in the generated pages."""
    for source, page in TOP_LEVEL.items():
        markdown = markdown.replace(f"](../{source}", f"]({page}")
        markdown = markdown.replace(f"]({source}", f"]({page}")
    if "<!-- commands -->" in markdown:
        root = click.Context(main, info_name="kube-actors")
        markdown = markdown.replace("<!-- commands -->", "\n".join(_subcommands(root)))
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


def _subcommands(parent: click.Context) -> Iterator[str]:
    """Yield the lines that describe every command below ``parent``."""
    if not isinstance(parent.command, click.Group):
        return
    for name, command in sorted(parent.command.commands.items()):
        if command.hidden:
            continue
        context = click.Context(command, info_name=name, parent=parent)
        path = context.command_path
        yield f"{'###' if parent.parent else '##'} {path.removeprefix('kube-actors ')}\n"
        yield f"```text\n{path} {' '.join(command.collect_usage_pieces(context))}\n```\n"
        for paragraph in inspect.cleandoc(command.help or "").split("\n\n"):
            text = paragraph.removeprefix("\b\n")
            yield f"{_escaped(text)}\n" if text == paragraph else f"```text\n{text}\n```\n"
        for heading, rows in _options(context).items():
            if rows:
                yield f"| {heading} | Meaning |\n|---|---|"
                for flags, meaning in rows:
                    cell = _escaped(" ".join(meaning.split())).replace("|", "&#124;")
                    yield f"| `{flags}` | {cell} |"
                yield ""
        yield from _subcommands(context)


def _options(context: click.Context) -> dict[str, list[tuple[str, str]]]:
    """Return the flags and the help of a command's options, under the headings of its help."""
    if isinstance(context.command, SectionedCommand):
        return context.command.option_sections(context)
    options = [each for each in context.command.params if isinstance(each, click.Option)]
    return {"Option": [record for each in options if (record := each.get_help_record(context))]}


def _escaped(text: str) -> str:
    """Escape what Markdown would interpret in a help text, except in its code spans."""
    parts = re.split(r"(`[^`]*`)", text)
    parts[::2] = [re.sub(r"([*_\[])", r"\\\1", html.escape(part, False)) for part in parts[::2]]
    return "".join(parts)
