"""``kube-actors examples``: list the examples that ship with the package, and copy them."""

import os
from pathlib import Path
from typing import Final

import click

from kube_actors.cli.flags import DIRECTORY
from kube_actors.cli.output import echo

EXAMPLES: Final = {
    "asgi_mount.py": "the Kubernetes API inside your own ASGI application",
    "chaos": "six chaos tests for `kube-actors chaos run`, each broken and fixed",
    "chaos_test.py": "a controller, and a test that breaks the cluster under it (needs pytest)",
    "embed.py": "a cluster with real pods inside an async program",
    "gang_scheduler.py": "a scheduler plugin that binds a group of pods together",
    "lab": "Figure 8 of the Raft paper, and the effect of Raft's options on a cluster",
    "lost_answer_test.py": "an operator that a lost response breaks (needs pytest, kubernetes)",
    "operator_test.py": "two operators in a simulated cluster with faults (needs pytest)",
    "operators": "operators with one bug each, for `kube-actors test`",
    "orders": "gunicorn, Celery, Redis and PostgreSQL with three bugs, for `kube-actors chaos run`",
    "postgres-isolation": "transactions that break snapshot isolation, for `kube-actors chaos run`",
    "raft": "the Raft library on its own",
    "redis-sentinel": "a failover that loses acknowledged writes, for `kube-actors chaos run`",
    "shop": "a Python application with three bugs, and a search that finds them",
    "site_operator": "an operator's repository with a Helm chart and one bug",
    "stages.yaml": "KWOK stages for `kube-actors up --stages`",
    "web": "a web server's Deployment, Service and ConfigMap",
    "workers.py": "one cluster in a web server with several workers (needs starlette, uvicorn)",
}
"""The files and folders of ``examples/``, with their descriptions."""


@click.command()
@click.argument("names", metavar="[NAME]...", nargs=-1)
@click.option("--all", "everything", is_flag=True, help="Copy every example.")
@click.option(
    "--to",
    type=DIRECTORY,
    default="examples",
    show_default=True,
    help="The directory to copy into.",
)
def examples(names: tuple[str, ...], everything: bool, to: Path) -> None:
    """List the examples, or copy those named into ./examples.

    A file that already exists is never overwritten.
    """
    chosen = [_resolve(name) for name in names]
    if not chosen and not everything:
        echo(*(f"{Path(name).stem:20}{about}" for name, about in EXAMPLES.items()))
        echo("", "To copy an example into ./examples: kube-actors examples NAME")
    for name in EXAMPLES if everything else chosen:
        try:
            written = [_copy(_source() / file, to / file) for file in _files(name)]
        except OSError as error:
            raise click.ClickException(
                f"cannot copy to {error.filename or to}: {error.strerror} (choose another --to)"
            ) from None
        echo(f"copied {to / name}" if any(written) else f"{to / name} already exists")


def _resolve(given: str) -> str:
    """Return the entry of ``EXAMPLES`` for a name, which may be a path as the manual writes it."""
    from difflib import get_close_matches

    by_stem = {Path(name).stem: name for name in EXAMPLES}
    wanted = Path(given).as_posix().removeprefix("examples/")
    if (name := by_stem.get(wanted, wanted)) in EXAMPLES:
        return name
    close = get_close_matches(wanted.partition("/")[0].lower(), by_stem, n=1)
    advice = f"did you mean {close[0]!r}?" if close else f"choose from {', '.join(by_stem)}"
    raise click.UsageError(f"there is no example {given!r}: {advice}")


def _source() -> Path:
    """Return the examples' directory: in the package, or beside it in an editable install."""
    package = Path(__file__).parents[1]
    return (
        package / "_examples" if (package / "_examples").is_dir() else package.with_name("examples")
    )


def _files(name: str) -> list[Path]:
    """Return an example's files, relative to the examples' directory."""
    source = _source()
    paths = [source / name, *sorted(source.glob(f"{name}/**/*"))]
    files = [path.relative_to(source) for path in paths if path.is_file()]
    files = [file for file in files if "__pycache__" not in file.parts]
    sources = {file.with_suffix(".py") if file.suffix == ".pyc" else file for file in files}
    if not files or not sources.issubset(files):
        raise click.ClickException(
            f"this installation lacks the sources of the example {name}: install the wheel again"
        )
    return sorted(sources)


def _copy(source: Path, target: Path) -> bool:
    """Copy a file unless the target exists; return whether it was written."""
    from kube_actors.serialization import EMPTY_FILE, write_output

    content = source.read_bytes()
    if os.path.lexists(target):
        if not target.is_file() or target.read_bytes() != content:
            echo(f"kept your changed {target}: delete it to get the original", err=True)
        return False
    write_output(target, content, EMPTY_FILE)
    return True
