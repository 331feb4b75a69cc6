"""Responses to read-only queries about etcd users and roles."""

from kube_actors.store.auth.accounts import Accounts
from kube_actors.store.messages import (
    ROOT,
    AccessQuestion,
    AccessRefused,
    AuthStatus,
    GetAuthStatus,
    GetPassword,
    GetRole,
    GetUser,
    ListRoles,
    ListUsers,
    Names,
    Permission,
    PermissionKind,
    Refusal,
    Role,
    User,
)

AuthQuery = AccessQuestion | GetAuthStatus | GetPassword
EVERYTHING = Permission(PermissionKind.READWRITE, b"", b"\0")


def respond_to_query(accounts: Accounts, query: AuthQuery) -> User | Names | Role | AuthStatus:
    """Respond to a query that has already been authorized. Raises AccessRefused."""
    if isinstance(query, GetUser):
        return User(query.name, accounts.user(query.name).roles)
    if isinstance(query, ListUsers):
        return Names(accounts.user_names)
    if isinstance(query, GetRole):
        role = accounts.role(query.name)
        return Role(ROOT, (EVERYTHING,)) if role.name == ROOT else role
    if isinstance(query, ListRoles):
        return Names(accounts.role_names)
    if isinstance(query, GetPassword):
        user = accounts.find(query.name)
        if not accounts.enabled:
            raise AccessRefused(Refusal.NOT_ENABLED)
        if user is None:
            raise AccessRefused(Refusal.WRONG_PASSWORD)
        return user
    return accounts.status
