"""A linearizable key-value store with etcd's semantics, replicated with Raft.

The messages define the API. ``Store`` is the protocol that every storage backend implements, and
``StoreClient`` implements it for a Raft group. ``run_member`` runs one member on a ``Disk``.
Members can be added, removed and rebuilt online. ``decode_saved`` and ``disks_from_snapshot``
restore a saved snapshot into a new group in memory; ``restore_directories`` does so on disk.
"""

from typing import TYPE_CHECKING

from kube_actors._base.lazy import lazy_exports
from kube_actors.store.client import StoreClient
from kube_actors.store.config import MemberConfig, member_address
from kube_actors.store.disk import (
    CorruptLog,
    Disk,
    DiskError,
    DiskFailed,
    DiskFull,
    DiskInUse,
    ForeignDisk,
    LostLog,
    MemoryDisk,
    NewerFormat,
)
from kube_actors.store.group import CannotRebuild
from kube_actors.store.majority_client import MajorityClient
from kube_actors.store.member import run_member
from kube_actors.store.messages import (
    SESSION_WATCH,
    ActivateAlarm,
    AddMember,
    Alarm,
    AlarmKind,
    Alarms,
    AtRevision,
    Compact,
    Compacted,
    Compare,
    CompareResult,
    CompareTarget,
    Corrupt,
    CurrentRevision,
    Defragment,
    DeleteDone,
    DeleteRange,
    DisarmAlarm,
    Event,
    EventType,
    FutureRevision,
    GetHash,
    GetSnapshot,
    GetStatus,
    Hashed,
    InvalidRequest,
    KeyValue,
    LearnerNotReady,
    LeaseGrant,
    LeaseId,
    LeaseKeepAlive,
    LeaseNotFound,
    LeaseRevoke,
    Leases,
    LeaseState,
    LeaseTimeToLive,
    ListAlarms,
    ListLeases,
    ListMembers,
    MemberInfo,
    MemberNotFound,
    Members,
    MembershipRefused,
    MemberStatus,
    MoveLeader,
    NoQuorum,
    NoSpace,
    NotLeader,
    OutcomeUnknown,
    PromoteMember,
    Put,
    PutDone,
    Range,
    Ranged,
    RemoveMember,
    Revision,
    SessionCancel,
    SessionItem,
    SessionKind,
    SessionNotFound,
    SessionOpen,
    SessionOpened,
    SessionProgress,
    SharedItem,
    SnapshotPart,
    SortOrder,
    SortTarget,
    Txn,
    TxnDone,
    UpdateMember,
    Watch,
    Watched,
    WatchSession,
)
from kube_actors.store.protocol import Store
from kube_actors.store.watch_client import WatchSessionClient, WholeRevisions

if TYPE_CHECKING:
    from kube_actors.store.backup import (
        NotAMember,
        SavedSnapshot,
        bump_to_clock,
        decode_saved,
        disks_from_snapshot,
        encode_saved,
        prepare_rebuild,
        restore_directories,
    )
    from kube_actors.store.disk import FileDisk
else:
    __getattr__, __dir__ = lazy_exports(
        __name__,
        {
            "kube_actors.store.backup": [
                "NotAMember",
                "SavedSnapshot",
                "bump_to_clock",
                "decode_saved",
                "disks_from_snapshot",
                "encode_saved",
                "prepare_rebuild",
                "restore_directories",
            ],
            "kube_actors.store.disk": ["FileDisk"],
        },
    )

__all__ = [
    "Compare",
    "CompareResult",
    "CompareTarget",
    "DeleteRange",
    "Disk",
    "DiskError",
    "FileDisk",
    "KeyValue",
    "MemberConfig",
    "MemoryDisk",
    "NewerFormat",
    "NoQuorum",
    "OutcomeUnknown",
    "Put",
    "Range",
    "Store",
    "StoreClient",
    "Txn",
    "Watch",
    "run_member",
]
