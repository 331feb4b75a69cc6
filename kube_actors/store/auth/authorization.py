"""Authorization of etcd requests, checked when a command is applied or a read is served.

As in etcd, a transaction needs permission for both branches, whatever its comparisons yield.
Attaching a key to a lease or revoking one needs write permission for every key of that lease.
"""

from collections.abc import Callable, Iterable

from kube_actors.store.auth.accounts import Accounts
from kube_actors.store.messages import (
    ROOT,
    AccessQuestion,
    AccessRefused,
    ByUser,
    DeleteRange,
    GetRole,
    GetUser,
    LeaseGrant,
    LeaseKeepAlive,
    LeaseRevoke,
    LeaseTimeToLive,
    ListLeases,
    MayEnter,
    MayRead,
    PermissionKind,
    Put,
    Range,
    Refusal,
    Txn,
    User,
)

READ, WRITE = PermissionKind.READ, PermissionKind.WRITE

LeaseKeys = Callable[[int], Iterable[bytes]]
"""Returns the keys attached to a lease; empty for an unknown lease."""
Read = Range | LeaseKeepAlive | LeaseTimeToLive | ListLeases | AccessQuestion


class Authorizer:
    """Checks one etcd user's requests against the user's roles. Raises AccessRefused to deny."""

    def __init__(self, accounts: Accounts, user: str, revision: int, lease_keys: LeaseKeys) -> None:
        self._accounts = accounts
        self._user_name = user
        self._revision = revision
        self._lease_keys = lease_keys

    def check(self, request: object, leases: Iterable[int] = ()) -> None:
        """Raise AccessRefused unless the user may make the request.

        ``leases`` holds the IDs of all leases. It is needed only to check a request that lists
        them.
        """
        if not self._accounts.enabled:
            return
        if isinstance(request, Txn):
            self._check_txn(request)
        elif isinstance(request, Range | MayRead):
            self._check_permission(READ, request.key, request.range_end)
        elif isinstance(request, LeaseGrant | MayEnter):
            if not self._user_name:
                raise AccessRefused(Refusal.USER_EMPTY)
        elif isinstance(request, LeaseRevoke | LeaseKeepAlive):
            self._check_lease_permission(WRITE, request.id)
        elif isinstance(request, LeaseTimeToLive):
            self._check_lease_permission(READ, request.id)
        elif isinstance(request, ListLeases):
            for lease in leases:
                self._check_lease_permission(READ, lease)
        elif not self._reads_own_account(request):
            self._check_admin()

    def _reads_own_account(self, request: object) -> bool:
        user = self._accounts.find(self._user_name)
        if user is None:
            return False
        return (isinstance(request, GetUser) and request.name == user.name) or (
            isinstance(request, GetRole) and request.name in user.roles
        )

    def _check_admin(self) -> None:
        if not self._user_name:
            raise AccessRefused(Refusal.USER_EMPTY)
        if ROOT not in self._accounts.user(self._user_name).roles:
            raise AccessRefused(Refusal.PERMISSION_DENIED)

    def _authenticated_user(self) -> User:
        """Return the requesting user.

        Raises AccessRefused if the request is anonymous, users or roles have changed since it was
        authenticated, or the user does not exist.
        """
        if not self._revision:
            raise AccessRefused(Refusal.USER_EMPTY)
        if self._revision < self._accounts.revision:
            raise AccessRefused(Refusal.OLD_REVISION)
        user = self._accounts.find(self._user_name)
        if user is None:
            raise AccessRefused(Refusal.PERMISSION_DENIED)
        return user

    def _check_permission(self, kind: PermissionKind, key: bytes, range_end: bytes = b"") -> None:
        user = self._authenticated_user()
        if ROOT not in user.roles and not self._accounts.permitted_ranges(user, kind).covers(
            key, range_end
        ):
            raise AccessRefused(Refusal.PERMISSION_DENIED)

    def _check_lease_permission(self, kind: PermissionKind, lease: int) -> None:
        user = self._authenticated_user()
        if ROOT in user.roles:
            return
        permitted_ranges = self._accounts.permitted_ranges(user, kind)
        if not all(permitted_ranges.covers(key, b"") for key in self._lease_keys(lease)):
            raise AccessRefused(Refusal.PERMISSION_DENIED)

    def _check_txn(self, txn: Txn) -> None:
        """Require permission for every comparison and both branches, in nested transactions too."""
        for compare in txn.compare:
            self._check_permission(READ, compare.key, compare.range_end)
        for operation in (*txn.success, *txn.failure):
            if isinstance(operation, Txn):
                self._check_txn(operation)
            elif isinstance(operation, Range):
                self._check_permission(READ, operation.key, operation.range_end)
            else:
                self._check_write(operation)

    def _check_write(self, operation: Put | DeleteRange) -> None:
        end = operation.range_end if isinstance(operation, DeleteRange) else b""
        self._check_permission(WRITE, operation.key, end)
        if isinstance(operation, Put) and operation.lease:
            self._check_lease_permission(WRITE, operation.lease)
        if operation.prev_kv:
            self._check_permission(READ, operation.key, end)


def check_command(accounts: Accounts, command: ByUser, lease_keys: LeaseKeys) -> None:
    """Authorize a user's command against the current state. Raises AccessRefused."""
    Authorizer(accounts, command.user, command.revision, lease_keys).check(command.request)
