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

Question = AccessQuestion | GetAuthStatus | GetPassword
EVERYTHING = Permission(PermissionKind.READWRITE, b"", b"\0")


def respond_to_query(accounts: Accounts, question: Question) -> User | Names | Role | AuthStatus:
    """Respond to a query that has already been authorized. Raises AccessRefused."""
    if isinstance(question, GetUser):
        return User(question.name, accounts.user(question.name).roles)
    if isinstance(question, ListUsers):
        return Names(accounts.user_names)
    if isinstance(question, GetRole):
        role = accounts.role(question.name)
        return Role(ROOT, (EVERYTHING,)) if role.name == ROOT else role
    if isinstance(question, ListRoles):
        return Names(accounts.role_names)
    if isinstance(question, GetPassword):
        user = accounts.find(question.name)
        if not accounts.enabled:
            raise AccessRefused(Refusal.NOT_ENABLED)
        if user is None:
            raise AccessRefused(Refusal.WRONG_PASSWORD)
        return user
    return accounts.status
