"""The options that put a consensus protocol under a cluster's store."""

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Final

from kube_actors.cli.parameters import parse_assignments

if TYPE_CHECKING:
    from kube_actors.consensus import Protocol

PROTOCOL_HELP: Final = "Run the store on this lab protocol: a built-in name, or file.py:Class."
OPTION_HELP: Final = "An option of the --protocol; may be repeated."


def protocol_of(options: Mapping[str, Any]) -> "Protocol | None":
    """Load ``--protocol`` with its ``--protocol-option`` values. Raises InvalidConfig."""
    from kube_actors.cluster import InvalidConfig

    values = parse_assignments("--protocol-option", options.get("protocol_option", ()))
    if options.get("protocol") is None:
        if values:
            raise InvalidConfig("--protocol-option needs --protocol")
        return None
    from kube_actors.consensus import LabError, load_protocol

    try:
        return load_protocol(options["protocol"], values)
    except LabError as error:
        raise InvalidConfig(f"--protocol: {error}") from None
