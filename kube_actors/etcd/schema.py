"""etcd v3's protobuf messages; ``Parser`` turns bytes that are none into ValueError."""

from typing import Any

from google.protobuf.message import DecodeError

from kube_actors.etcd.schema_table import TABLE
from kube_actors.grpc import messages_of

pb = messages_of(TABLE)


class Parser:
    """Reads one kind of message."""

    __slots__ = ("_parse", "name")

    def __init__(self, message: Any) -> None:
        self.name = str(message.DESCRIPTOR.name)
        self._parse = message.FromString

    def FromString(self, data: bytes) -> Any:  # noqa: N802
        """Return the message; raises ValueError when the bytes are none."""
        try:
            return self._parse(data)
        except DecodeError as error:
            raise ValueError(f"no {self.name}: {error}") from error
