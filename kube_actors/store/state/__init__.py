"""The replicated state machine: MVCC keyspace, leases, sessions, membership and alarms. Pure.

``State`` changes only through commands in log order, so it is identical on every member. It uses no
clock, disk or Raft node: the leader handles time, and ``encoding`` serializes snapshots. Long
operations run in steps, so that other tasks can run in between.
"""

from kube_actors.store.gc_pause import gc_disabled
from kube_actors.store.state.alarms import grows
from kube_actors.store.state.encoding import (
    BadSnapshot,
    check_state_format,
    decode_state,
    decoding,
    encode_state,
)
from kube_actors.store.state.frozen import FrozenKeyspace, FrozenState
from kube_actors.store.state.incremental import (
    STEP_VERSIONS_MAX,
    Steps,
    run,
    run_cooperatively,
    run_step,
)
from kube_actors.store.state.keyspace import Keyspace
from kube_actors.store.state.leases import Leases
from kube_actors.store.state.lineage import Lineage, Runs, descends, have_diverged, share_a_run
from kube_actors.store.state.ranges import merge_pages, next_page_request, read_page, read_range
from kube_actors.store.state.replicated import Applied, State
from kube_actors.store.state.roster import (
    FrozenRoster,
    Roster,
    RosterChange,
    all_members,
    change_of,
    encode_change,
)
from kube_actors.store.state.sessions import Sessions
from kube_actors.store.state.validation import check_grant, check_range, check_txn, check_watch

__all__ = [
    "STEP_VERSIONS_MAX",
    "Applied",
    "BadSnapshot",
    "FrozenKeyspace",
    "FrozenRoster",
    "FrozenState",
    "Keyspace",
    "Leases",
    "Lineage",
    "Roster",
    "RosterChange",
    "Runs",
    "Sessions",
    "State",
    "Steps",
    "all_members",
    "change_of",
    "check_grant",
    "check_range",
    "check_state_format",
    "check_txn",
    "check_watch",
    "decode_state",
    "decoding",
    "descends",
    "encode_change",
    "encode_state",
    "gc_disabled",
    "grows",
    "have_diverged",
    "merge_pages",
    "next_page_request",
    "read_page",
    "read_range",
    "run",
    "run_cooperatively",
    "run_step",
    "share_a_run",
]
