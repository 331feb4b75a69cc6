"""A store member whose log is ordered by any consensus protocol, given as a ``Node`` subclass.

The member submits batches of commands as writes to the protocol's shared log, and applies them in
the order in which its own node executes them. A linearizable read first asks the protocol for the
log's length. The state machine, watches, leases and request checks are the default member's.
"""

from kube_actors.store.member.pluggable.group import ProtocolGroup
from kube_actors.store.member.pluggable.member import run_protocol_member

__all__ = ["ProtocolGroup", "run_protocol_member"]
