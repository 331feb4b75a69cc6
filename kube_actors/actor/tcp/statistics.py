"""Connection and envelope counters of a TCP network."""

import attrs


@attrs.define
class TcpStatistics:
    """Counters of a TCP network since it was opened.

    ``connected``, ``lost`` and ``refused`` count connections that were established, later lost, or
    rejected by this process. ``overflowed`` counts messages dropped at a full send queue, and
    ``unreachable`` those sent to an address without an actor.
    """

    connected: int = 0
    lost: int = 0
    refused: int = 0
    overflowed: int = 0
    unreachable: int = 0
