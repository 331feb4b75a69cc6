"""Request validation follows etcd's rules and error messages."""

import pytest

from kube_actors.actor import Blob
from kube_actors.store import (
    Compare,
    CompareResult,
    CompareTarget,
    DeleteRange,
    InvalidRequest,
    LeaseGrant,
    MemberConfig,
    Put,
    Range,
    Txn,
    Watch,
)
from kube_actors.store.state import check_grant, check_range, check_txn, check_watch

CONFIG = MemberConfig(member=1)


def put(key: bytes = b"a") -> Put:
    return Put(key, Blob(b""))


@pytest.mark.parametrize(
    ("txn", "reason"),
    [
        (Txn((), (put(b""),)), "key is not provided"),
        (Txn((), (DeleteRange(b""),)), "key is not provided"),
        (Txn((), (), (Range(b""),)), "key is not provided"),
        (
            Txn((Compare(b"", CompareTarget.MOD, CompareResult.EQUAL),), ()),
            "key is not provided",
        ),
        (Txn((), (Txn((), (put(b""),)),)), "key is not provided"),
        (Txn((), (put(), put())), "duplicate key"),
        (Txn((), (), (put(), put())), "duplicate key"),
        (Txn((), (put(), DeleteRange(b"a"))), "duplicate key"),
        (Txn((), (DeleteRange(b"a", b"c"), put(b"b"))), "duplicate key"),
        (Txn((), (DeleteRange(b"a", b"\0"), put(b"z"))), "duplicate key"),
        (Txn((), (put(), Txn((), (put(),)))), "duplicate key"),
        (Txn((), (put(), Txn((), (), (DeleteRange(b"a"),)))), "duplicate key"),
        (Txn((), (Txn((), (put(),)), Txn((), (), (put(),)))), "duplicate key"),
        (Txn((), (Txn((), (put(), put())),)), "duplicate key"),
        (Txn((), tuple(put(b"%d" % n) for n in range(129))), "too many operations"),
        (Txn((), (Put(b"a", Blob(b"x" * 2_000_000)),)), "request is too large"),
        (Txn((), (Put(b"a", Blob(b"x"), ignore_value=True),)), "value is provided"),
        (Txn((), (Put(b"a", Blob(b""), lease=1, ignore_lease=True),)), "lease is provided"),
    ],
)
def test_invalid_transaction_is_rejected_with_etcds_message(txn: Txn, reason: str) -> None:
    with pytest.raises(InvalidRequest, match=reason):
        check_txn(CONFIG, txn)


@pytest.mark.parametrize(
    "txn",
    [
        Txn((), ()),
        Txn((), (put(), put(b"b")), (put(),)),
        Txn((), (DeleteRange(b"a", b"c"), DeleteRange(b"b"), put(b"c"))),
        Txn((), (Txn((), (put(),), (put(),)),)),
        Txn((), (put(), Range(b"a"), Txn((), (put(b"b"),)))),
    ],
)
def test_same_key_in_both_branches_and_overlapping_deletes_are_valid(txn: Txn) -> None:
    check_txn(CONFIG, txn)


def test_invalid_range_watch_and_lease_grant_are_rejected() -> None:
    with pytest.raises(InvalidRequest):
        check_range(Range(b""))
    with pytest.raises(InvalidRequest):
        check_watch(Watch(b""))
    with pytest.raises(InvalidRequest):
        check_watch(Watch(b"a", start_revision=-1))
    with pytest.raises(InvalidRequest):
        check_grant(LeaseGrant(0))
    with pytest.raises(InvalidRequest):
        check_grant(LeaseGrant(1, -1))
    check_grant(LeaseGrant(1))
