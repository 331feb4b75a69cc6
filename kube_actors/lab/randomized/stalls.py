"""Describes a group that is stuck: each node's commit index, and the messages that repeat."""

from typing import Final

from kube_actors.lab.untimed import stable_repr
from kube_actors.simulation.protocol import Packet, Simulator, message_kind

_MESSAGES_MAX: Final = 8
_TEXT_MAX: Final = 120


def describe_stall(simulator: Simulator, since_s: float, node: int = 0) -> str:
    """Describe each node of a stuck group, and the messages that have repeated since a given time.

    The messages of ``node`` come first.
    """
    lines = []
    for host in simulator.hosts.values():
        status = host.status
        role = status.role if host.node else "down"
        parts = [role, f"term {status.term}" if status.term else ""]
        parts.append(f"commit index {status.committed}")
        lines.append(f"  node/{host.id}: {', '.join(filter(None, parts))}")
    packets = simulator.network.recent(since_s)
    streams: dict[tuple[int, int, str], list[Packet]] = {}
    for packet in packets:
        key = (packet.source, packet.target, message_kind(packet.message))
        streams.setdefault(key, []).append(packet)
    repeated = [key for key, stream in streams.items() if len(stream) > 1]
    if not repeated:
        return "\n".join([*lines, "No message repeats."])
    is_cut = simulator.network.is_cut
    repeated.sort(key=lambda key: (node not in key[:2], is_cut(*key[:2]), -len(streams[key]), key))
    lines.append(f"Messages that repeat since {packets[0].sent_s:.3f} s, with the last of each:")
    for source, target, kind in repeated[:_MESSAGES_MAX]:
        stream = streams[source, target, kind]
        text = stable_repr(stream[-1].message)
        text = text if len(text) <= _TEXT_MAX else f"{text[:_TEXT_MAX]}…"
        link = f"node/{source} → node/{target}{' (cut)' if is_cut(source, target) else ''}"
        lines.append(f"  {len(stream)} × {link}: {text}")
    if len(repeated) > _MESSAGES_MAX:
        lines.append(f"  and {len(repeated) - _MESSAGES_MAX} more")
    return "\n".join(lines)
