"""etcd v3's protobuf message classes, and a ``Parser`` that raises ValueError for bad input."""

from typing import Any

from google.protobuf.message import DecodeError

from kube_actors.etcd.schema_table import TABLE
from kube_actors.net.grpc import messages_of

pb = messages_of(TABLE)


class Parser:
    """Parser for one protobuf message type."""

    __slots__ = ("_parse", "name")

    def __init__(self, message: Any) -> None:
        self.name = str(message.DESCRIPTOR.name)
        self._parse = message.FromString

    def FromString(self, data: bytes) -> Any:  # noqa: N802
        """Parse a message. Raises ValueError if ``data`` is not a valid encoding."""
        try:
            return self._parse(data)
        except DecodeError as error:
            raise ValueError(f"cannot decode {self.name}: {error}") from error
