"""``kube-actors lab serve`` and ``lab request``: a protocol's nodes as processes, and a client."""

import json
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from kube_actors.cli.flags import together
from kube_actors.cli.output import echo
from kube_actors.cli.parameters import parse_assignments

if TYPE_CHECKING:
    from kube_actors.actor import Tls

TlsFiles = tuple[str, str, str] | None
_FILE = click.Path(exists=True, dir_okay=False)
_group_options = together(
    click.option(
        "--node", required=True, type=int, help="The node's position in --peers, counting from 1."
    ),
    click.option(
        "--peers", required=True, help="The HOST:PORT of every node, separated by commas."
    ),
    click.option("--tls", nargs=3, type=_FILE, metavar="CA CERT KEY", help="Use mutual TLS."),
    click.option(
        "--plain", is_flag=True, help="Allow TCP without TLS on addresses other than loopback."
    ),
)


def _tls(files: TlsFiles) -> "Tls | None":
    from kube_actors.actor import mutual_tls

    return mutual_tls(*files) if files else None


def _integer(text: str) -> int:
    """Parse a register's value, which is a 64-bit integer."""
    return int(click.IntRange(-(2**63), 2**63 - 1)(click.INT(text)))


def _run(main: Callable[[], Any]) -> None:
    import anyio

    from kube_actors.actor import ActorError
    from kube_actors.lab import LabError
    from kube_actors.store import DiskError

    try:
        anyio.run(main)
    except LabError as error:
        raise click.UsageError(str(error)) from error
    except (ActorError, DiskError, OSError) as error:
        raise click.ClickException(str(error)) from error


@click.command()
@click.argument("protocol")
@_group_options
@click.option(
    "--data-dir", required=True, type=Path, help="The directory in which this node stores its log."
)
@click.option("--option", multiple=True, help="A protocol option, as NAME=VALUE.")
def serve(
    *,
    protocol: str,
    node: int,
    peers: str,
    tls: TlsFiles,
    plain: bool,
    data_dir: Path,
    option: tuple[str, ...],
) -> None:
    """Run one node of PROTOCOL over TCP, with a durable log, until it is interrupted."""
    import anyio

    from kube_actors import lab

    async def main() -> None:
        loaded, addresses = (
            lab.load_protocol(protocol, parse_assignments("--option", option)),
            peers.split(","),
        )
        async with lab.serve(
            loaded, node=node, peers=addresses, data_dir=data_dir, tls=_tls(tls), plain=plain
        ):
            echo(f"node {node} of {len(addresses)} listens on {addresses[node - 1]}")
            await anyio.sleep_forever()

    _run(main)


@click.command()
@click.argument("function", type=click.Choice(["read", "write", "cas"]))
@click.argument("values", nargs=-1)
@_group_options
@click.option("--key", default=0, type=click.IntRange(0, 2**63 - 1), help="The register.")
def request(
    *,
    function: str,
    values: tuple[str, ...],
    node: int,
    peers: str,
    tls: TlsFiles,
    plain: bool,
    key: int,
) -> None:
    """Send read, write VALUE or cas EXPECTED VALUE to a node, and print the result as JSON.

    EXPECTED is null for a register that was never written.
    """
    from kube_actors import lab

    if len(values) != ("read", "write", "cas").index(function):
        raise click.UsageError("expected read, write VALUE or cas EXPECTED VALUE")
    expected_text, value_text = ("", "", *values)[-2:]
    is_empty = function != "cas" or expected_text in ("none", "null")
    expected = None if is_empty else _integer(expected_text)
    value = _integer(value_text) if values else None

    async def main() -> None:
        name = "client" if tls else ""
        async with lab.connect(peers.split(","), tls=_tls(tls), plain=plain, name=name) as client:
            echo(
                json.dumps(await client.request(node, function, value, key=key, expected=expected))
            )

    _run(main)
