"""Replicated etcd users, roles and authorization, tested without actors."""

import itertools
from typing import Any

import pytest

from kube_actors.actor import ActorError, Blob
from kube_actors.raft import ConfigState, SnapshotMetadata
from kube_actors.store.auth import (
    PermittedRanges,
    Tokens,
    hash_password,
    password_matches,
    without_token_key,
)
from kube_actors.store.auth.tokens import SWEEP_AT
from kube_actors.store.backup import encode_saved
from kube_actors.store.backup.snapshot_file import restored
from kube_actors.store.disk import StateSnapshot
from kube_actors.store.messages import (
    ROOT,
    AccessRefused,
    AuthDisable,
    AuthEnable,
    AuthStatus,
    ByUser,
    Command,
    Compact,
    Compare,
    CompareResult,
    CompareTarget,
    DeleteRange,
    LeaseGrant,
    LeaseRevoke,
    Permission,
    PermissionKind,
    Put,
    Range,
    Refusal,
    RoleAdd,
    RoleGrantPermission,
    RoleRevokePermission,
    Txn,
    UserAdd,
    UserChangePassword,
    UserDelete,
    UserGrantRole,
)
from kube_actors.store.state import State, decode_state, encode_state

READ, WRITE, READWRITE = PermissionKind.READ, PermissionKind.WRITE, PermissionKind.READWRITE
KEY = b"k" * 32


class AuthEnabledStore:
    """A state with a root, and ann who may read and write a, read b and write c."""

    def __init__(self) -> None:
        self.state = State()
        self._numbers = itertools.count(1)
        for change in (
            UserAdd(ROOT, b"hash"),
            UserGrantRole(ROOT, ROOT),
            UserAdd("ann", b"hash"),
            RoleAdd("some"),
            RoleGrantPermission("some", Permission(READWRITE, b"a")),
            RoleGrantPermission("some", Permission(READ, b"b")),
            RoleGrantPermission("some", Permission(WRITE, b"c")),
            UserGrantRole("ann", "some"),
            AuthEnable(KEY),
        ):
            assert isinstance(self.apply(change), AuthStatus)

    def apply(self, request: Any) -> Any:
        """As the cluster's own actors do."""
        number = next(self._numbers)
        return self.state.apply(Command(1, 1, number, number, request))

    def apply_as(self, user: str, request: Any, revision: int | None = None) -> Any:
        """Apply a request as a user; return its result or the reason for its rejection."""
        auth_revision = self.state.accounts.revision if revision is None else revision
        response = self.apply(ByUser(user, auth_revision, request))
        return response.reason if isinstance(response, AccessRefused) else response


def put(key: bytes, **fields: Any) -> Txn:
    return Txn((), (Put(key, Blob(b"v"), **fields),))


@pytest.mark.parametrize(
    "request_",
    [
        put(b"b"),
        put(b"z"),
        put(b"a", lease=5),
        put(b"c", prev_kv=True),
        Txn((), (DeleteRange(b"c", prev_kv=True),)),
        Txn((), (), (Put(b"z", Blob(b"")),)),
        Txn((), (Txn((), (), (Put(b"z", Blob(b"")),)),)),
        Txn((), (Txn((), (Txn((), (Range(b"z"),)),)),)),
        Txn((Compare(b"z", CompareTarget.VERSION, CompareResult.EQUAL),), ()),
        Txn((), (Range(b"a", b"c"),)),
        Txn((), (DeleteRange(b"b"),)),
        Txn((), (DeleteRange(b"a", b"\0"),)),
        LeaseRevoke(5),
        Compact(1),
        AuthDisable(),
        UserAdd("eve"),
        UserGrantRole("ann", ROOT),
    ],
    ids=str,
)
def test_denied_request_changes_nothing(request_: Any) -> None:
    store = AuthEnabledStore()
    store.apply(LeaseGrant(100, 5))
    store.apply(put(b"z", lease=5))
    before = store.state.freeze()
    assert store.apply_as("ann", request_) is Refusal.PERMISSION_DENIED
    assert store.apply_as("", request_, 0) is Refusal.USER_EMPTY
    after = store.state.freeze()
    assert (after.keyspace, after.leases, after.access) == (
        before.keyspace,
        before.leases,
        before.access,
    )
    assert not isinstance(store.apply_as(ROOT, request_), ActorError | Refusal)


def test_permitted_and_internal_requests_are_applied() -> None:
    store = AuthEnabledStore()
    assert store.apply_as("ann", put(b"a", prev_kv=True)).succeeded
    assert store.apply_as("ann", put(b"c")).succeeded
    assert store.apply_as("ann", LeaseGrant(100, 7)).id == 7
    assert store.apply_as("ann", put(b"a", lease=7)).succeeded
    assert store.apply_as("ann", LeaseRevoke(7)).ttl_s == -1
    assert store.apply(put(b"z")).succeeded


def test_revocation_takes_effect_at_once() -> None:
    store = AuthEnabledStore()
    assert store.apply_as("ann", put(b"a")).succeeded
    store.apply(RoleRevokePermission("some", b"a"))
    assert store.apply_as("ann", put(b"a")) is Refusal.PERMISSION_DENIED


def test_request_with_an_old_auth_revision_is_rejected() -> None:
    store = AuthEnabledStore()
    before = store.state.accounts.revision
    store.apply(RoleAdd("other"))
    assert store.apply_as("ann", put(b"a"), before) is Refusal.OLD_REVISION


def test_users_survive_a_snapshot() -> None:
    frozen = AuthEnabledStore().state.freeze()
    decoded = State.restore(decode_state(b"".join(encode_state(frozen))))
    assert decoded.freeze() == frozen
    assert decoded.accounts.enabled
    assert restored(frozen).state.access == without_token_key(frozen.access)
    saved = b"".join(encode_saved(StateSnapshot(SnapshotMetadata(1, 1, ConfigState((1,))), frozen)))
    assert b"hash" in saved
    assert KEY not in saved
    plain = State().freeze()
    assert decode_state(b"".join(encode_state(plain))) == plain


@pytest.mark.parametrize(
    ("granted", "wanted", "is_covered"),
    [
        ([(b"a", b"b"), (b"b", b"c")], (b"a", b"c"), True),
        ([(b"a", b"b"), (b"b0", b"c")], (b"a", b"c"), False),
        ([(b"a", b"b"), (b"b", b"")], (b"a", b"b\0"), True),
        ([(b"a", b"b"), (b"b", b"")], (b"a", b"b\0\0"), False),
        ([(b"a", b"\0")], (b"b", b"\0"), True),
        ([(b"a", b"\xff")], (b"b", b"\0"), False),
        ([(b"\0", b"\0")], (b"\0", b"\0"), True),
        ([(b"a", b"")], (b"a", b""), True),
        ([(b"a", b"")], (b"a\0", b""), False),
        ([(b"a", b"z"), (b"b", b"c")], (b"a", b"z"), True),
        ([], (b"a", b""), False),
    ],
)
def test_adjacent_permission_ranges_merge(
    granted: list[tuple[bytes, bytes]], wanted: tuple[bytes, bytes], is_covered: bool
) -> None:
    permissions = [Permission(READ, *key_range) for key_range in reversed(granted)]
    assert PermittedRanges(permissions, READ).covers(*wanted) is is_covered
    assert not PermittedRanges(permissions, WRITE).covers(*wanted)


def test_a_token_in_use_outlives_the_sweep_of_idle_ones() -> None:
    accounts, tokens = AuthEnabledStore().state.accounts, Tokens()
    since = accounts.user("ann").since
    in_use = tokens.issue(accounts, "ann", since, 10_000)
    tokens.verify(accounts, in_use, 10_200)
    for issued_s in range(20_000, 20_000 + SWEEP_AT):
        tokens.verify(accounts, tokens.issue(accounts, "ann", since, issued_s), 10_400)
    assert tokens.verify(accounts, in_use, 10_450) == "ann"


def test_token_expires_when_idle_and_is_invalidated_by_a_password_change() -> None:
    store = AuthEnabledStore()
    accounts = store.state.accounts
    tokens = Tokens()
    since = accounts.user("ann").since
    token = tokens.issue(accounts, "ann", since, 1000)
    assert tokens.verify(accounts, token, 1299) == "ann"
    assert tokens.verify(accounts, token, 1599) == "ann"
    assert Tokens().verify(accounts, token, 1300) == "ann", "another member knows it too"
    for bad in (token[:-1], token + "0", token.replace("1000", "9000"), "", "a", "1..x", "é.b.c"):
        with pytest.raises(AccessRefused):
            tokens.verify(accounts, bad, 1600)
    with pytest.raises(AccessRefused):
        tokens.verify(accounts, token, 1900)
    token = tokens.issue(accounts, "ann", since, 2000)
    store.apply(UserChangePassword("ann", b"other"))
    with pytest.raises(AccessRefused):
        tokens.verify(accounts, token, 2001)
    with pytest.raises(AccessRefused):
        tokens.issue(accounts, "ann", since, 2001)
    root = tokens.issue(accounts, ROOT, accounts.user(ROOT).since, 2000)
    store.apply(AuthDisable())
    store.apply(AuthEnable(b"x" * 32))
    with pytest.raises(AccessRefused):
        tokens.verify(accounts, root, 2001)


def test_recreated_user_does_not_inherit_tokens() -> None:
    store = AuthEnabledStore()
    accounts = store.state.accounts
    tokens = Tokens()
    token = tokens.issue(accounts, "ann", accounts.user("ann").since, 1000)
    store.apply(UserDelete("ann"))
    store.apply(UserAdd("ann", b"hash"))
    with pytest.raises(AccessRefused):
        tokens.verify(accounts, token, 1001)


def test_a_password_is_kept_as_a_salted_hash(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("kube_actors.store.auth.passwords._LOG_N", 2)
    stored_hash = hash_password("päss", b"s" * 16)
    assert password_matches("päss", stored_hash)
    assert not password_matches("pass", stored_hash)
    monkeypatch.setattr("kube_actors.store.auth.passwords._LOG_N", 3)
    assert password_matches("päss", stored_hash), "its cost lies beside it"
    assert stored_hash != hash_password("päss", b"t" * 16)
    assert not password_matches("", b"")
    assert not password_matches("!", b"!")
