"""Text that others chose reaches the terminal escaped, whichever command prints it."""

import ast
import io
import logging
import sys
import unicodedata
from collections.abc import Iterator
from pathlib import Path

import pytest
from click.testing import CliRunner

from kube_actors import cli
from kube_actors.actor import format_field
from kube_actors.cli.log_lines import TextFormatter
from kube_actors.cli.output import echo, echo_report
from kube_actors.serialization import printable

HOSTILE = "\x1b]0;title\x07\nforged"
ESCAPED = r"\x1b]0;title\x07\nforged"
PRINTERS = {"echo", "secho", "echo_via_pager", "stdout", "stderr", "pprint", "print_exc"}


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        (HOSTILE, ESCAPED),
        ("a\rb\tc\x7f\x9b\x85", r"a\rb\tc\x7f\x9b\x85"),
        ("\u202etxt\u2066\u200f\u061c\u2028", r"\u202etxt\u2066\u200f\u061c\u2028"),
        ("\udc80", r"\udc80"),
        ("Zoë 日本 שלום 👩\u200d💻\xa0C:\\x", "Zoë 日本 שלום 👩\u200d💻\xa0C:\\x"),
    ],
    ids=ascii,
)
def test_controls_are_escaped_and_letters_are_kept(text: str, shown: str) -> None:
    assert printable(text) == shown == printable(shown)


def test_no_control_character_of_unicode_is_left() -> None:
    left = printable("".join(map(chr, range(0x10000))))
    assert not {unicodedata.category(each) for each in left} & {"Cc", "Cs", "Zl", "Zp"}
    embedding = {"LRE", "RLE", "LRO", "RLO", "PDF", "LRI", "RLI", "FSI", "PDI"}
    assert not {unicodedata.bidirectional(each) for each in left} & embedding


def test_only_the_caller_breaks_lines(capsys: pytest.CaptureFixture[str]) -> None:
    echo("", HOSTILE)
    echo_report("one\x1b\ntwo\n")
    assert capsys.readouterr().out == f"\n{ESCAPED}\none\\x1b\ntwo\n"


def test_a_legacy_encoding_gets_escapes_instead_of_a_traceback(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(sys, "stdout", io.TextIOWrapper(written := io.BytesIO(), "cp1252"))
    echo("é ✓")
    assert written.getvalue() == b"\xe9 \\u2713\n"


def test_an_error_message_is_escaped() -> None:
    done = CliRunner().invoke(cli.main, ["sim", "replay", "1", "--import", HOSTILE + "\x9b"])
    assert done.exit_code == 2
    assert done.stderr.removesuffix("\n").isprintable()
    assert r"\x1b]0;title\x07" in done.stderr


def test_log_lines_and_their_tracebacks_are_escaped() -> None:
    assert format_field(("name", "\x1b[2J")) == r'name="\x1b[2J"'
    error = (ValueError, ValueError(HOSTILE), None)
    record = logging.LogRecord("library", logging.ERROR, "", 0, HOSTILE, (), error)
    first, *trace = TextFormatter().format(record).split("\n")
    assert first.endswith(f'text="{ESCAPED}"')
    assert trace == [r"  ValueError: \x1b]0;title\x07", "  forged"]


def printing(source: str) -> Iterator[int]:
    """Yield the lines that print without ``cli.output``."""
    for node in ast.walk(ast.parse(source)):
        match node:
            case ast.Name(id="print"):
                yield node.lineno
            case ast.Attribute(value=ast.Name(id="click" | "sys" | "pprint" | "traceback")):
                yield from [node.lineno] * (node.attr in PRINTERS)
            case ast.ImportFrom(module="click" | "sys" | "pprint" | "traceback"):
                yield from [node.lineno for alias in node.names if alias.name in PRINTERS]


def test_every_command_prints_through_the_output_module() -> None:
    planted = "print(a)\nclick.echo(a)\nsys.stderr.write(a)\nfrom click import secho\necho(a)"
    assert sorted(printing(planted)) == [1, 2, 3, 4]
    folder = Path(cli.__file__).parent
    found = [
        f"{path.relative_to(folder)}:{line}"
        for path in sorted(set(folder.rglob("*.py")) - {folder / "output.py"})
        for line in printing(path.read_text(encoding="utf-8"))
    ]
    assert found == [], "print with echo() of kube_actors.cli.output, one argument a line"
