"""etcd's Auth service: users, roles, and password authentication with tokens."""

from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any

from kube_actors.etcd.schema import Parser, pb
from kube_actors.etcd.services.authenticator import Authenticator
from kube_actors.etcd.services.origin import Origin
from kube_actors.etcd.services.passwords import Entropy, Passwords
from kube_actors.net.grpc import Code, GrpcError, Methods, Peer, Unary
from kube_actors.store import StoreClient
from kube_actors.store.auth import UNUSABLE
from kube_actors.store.messages import (
    AccessRefused,
    AuthDisable,
    AuthEnable,
    GetRole,
    GetUser,
    ListRoles,
    ListUsers,
    Permission,
    PermissionKind,
    Refusal,
    RoleAdd,
    RoleDelete,
    RoleGrantPermission,
    RoleRevokePermission,
    User,
    UserAdd,
    UserChangePassword,
    UserDelete,
    UserGrantRole,
    UserRevokeRole,
)

TOKEN_KEY_BYTES = 32
NO_PASSWORD = "auth: authentication failed, password was given for no password user"
"""etcd's error message for this case, which has no specific gRPC code."""
_KINDS = (PermissionKind.READ, PermissionKind.WRITE, PermissionKind.READWRITE)

CHANGES: dict[str, Callable[[Any], Any]] = {
    "AuthDisable": lambda request: AuthDisable(),
    "UserDelete": lambda request: UserDelete(request.name),
    "UserGrantRole": lambda request: UserGrantRole(request.user, request.role),
    "UserRevokeRole": lambda request: UserRevokeRole(request.name, request.role),
    "RoleAdd": lambda request: RoleAdd(request.name),
    "RoleDelete": lambda request: RoleDelete(request.role),
    "RoleGrantPermission": lambda request: RoleGrantPermission(
        request.name, _permission_of(request)
    ),
    "RoleRevokePermission": lambda request: RoleRevokePermission(
        request.role, request.key, request.range_end
    ),
}
"""Methods that map directly to a store request; other changes need a password hash or a key."""


class AuthService:
    """The etcdserverpb.Auth service. It hashes passwords, so that none reaches the Raft log."""

    def __init__(
        self, store: StoreClient, authenticator: Authenticator, origin: Origin, entropy: Entropy
    ) -> None:
        self._store = store
        self._authenticator = authenticator
        self._origin = origin
        self._entropy = entropy
        self._passwords = Passwords(entropy)

    def methods(self) -> Methods:
        """Return the gRPC methods of ``etcdserverpb.Auth``, keyed by path."""
        handlers: dict[str, Callable[[Any, Peer], Awaitable[Any]]] = {
            **{name: partial(self._change, name) for name in CHANGES},
            "AuthEnable": self.enable,
            "AuthStatus": self.status,
            "Authenticate": self.authenticate,
            "UserAdd": self.add_user,
            "UserChangePassword": self.change_password,
            "UserGet": self.user,
            "UserList": self.users,
            "RoleGet": self.role,
            "RoleList": self.roles,
        }
        return {
            f"/etcdserverpb.Auth/{name}": Unary(Parser(getattr(pb, _message(name))), handler)
            for name, handler in handlers.items()
        }

    async def _change(self, name: str, request: Any, peer: Peer) -> Any:
        await self._authenticator.ask(peer, CHANGES[name](request))
        return await self._origin.fill(getattr(pb, f"Auth{name.removeprefix('Auth')}Response")())

    async def enable(self, request: Any, peer: Peer) -> Any:
        """Handle AuthEnable, which requires a user ``root`` with the role ``root``."""
        await self._authenticator.ask(peer, AuthEnable(self._entropy(TOKEN_KEY_BYTES)))
        return await self._origin.fill(pb.AuthEnableResponse())

    async def status(self, request: Any, peer: Peer) -> Any:
        """Handle AuthStatus, which needs no authentication."""
        status = await self._store.auth_status()
        answer = pb.AuthStatusResponse(enabled=status.enabled, authRevision=status.revision)
        return await self._origin.fill(answer)

    async def authenticate(self, request: Any, peer: Peer) -> Any:
        """Handle Authenticate: check the password and return a token."""
        user = await self._store.password_of(request.name)
        if not user.password:
            raise GrpcError(Code.UNKNOWN, NO_PASSWORD)
        if not await self._passwords.matches(request.password, user.password):
            raise AccessRefused(Refusal.WRONG_PASSWORD)
        return await self._origin.fill(pb.AuthenticateResponse(token=await self._token(user)))

    async def _token(self, user: User) -> str:
        try:
            return await self._store.issue_token(user)
        except AccessRefused as refused:
            if refused.reason is not Refusal.INVALID_TOKEN:
                raise
        # The store was restored from a snapshot, which holds no token signing key.
        await self._store.enable_auth(self._entropy(TOKEN_KEY_BYTES))
        return await self._store.issue_token(user)

    async def add_user(self, request: Any, peer: Peer) -> Any:
        """Handle UserAdd. A user who authenticates by certificate needs no password."""
        # Check permissions before the expensive hashing.
        await self._authenticator.check_administrator(peer)
        password = b""
        if not request.options.no_password:
            password = await self._passwords.hashed(request.password)
        await self._authenticator.ask(peer, UserAdd(request.name, password))
        return await self._origin.fill(pb.AuthUserAddResponse())

    async def change_password(self, request: Any, peer: Peer) -> Any:
        """Handle UserChangePassword. An empty password disables password login."""
        await self._authenticator.check_administrator(peer)
        password = UNUSABLE
        if request.password:
            password = await self._passwords.hashed(request.password)
        await self._authenticator.ask(peer, UserChangePassword(request.name, password))
        return await self._origin.fill(pb.AuthUserChangePasswordResponse())

    async def user(self, request: Any, peer: Peer) -> Any:
        """Handle UserGet: return a user's roles."""
        user = await self._authenticator.ask(peer, GetUser(request.name))
        return await self._origin.fill(pb.AuthUserGetResponse(roles=user.roles))

    async def users(self, request: Any, peer: Peer) -> Any:
        """Handle UserList: return the user names in order."""
        found = await self._authenticator.ask(peer, ListUsers())
        return await self._origin.fill(pb.AuthUserListResponse(users=found.names))

    async def role(self, request: Any, peer: Peer) -> Any:
        """Handle RoleGet: return a role's permissions."""
        role = await self._authenticator.ask(peer, GetRole(request.role))
        answer = pb.AuthRoleGetResponse()
        for one in role.permissions:
            answer.perm.add(permType=_KINDS.index(one.kind), key=one.key, range_end=one.range_end)
        return await self._origin.fill(answer)

    async def roles(self, request: Any, peer: Peer) -> Any:
        """Handle RoleList: return the role names in order."""
        found = await self._authenticator.ask(peer, ListRoles())
        return await self._origin.fill(pb.AuthRoleListResponse(roles=found.names))


def _permission_of(request: Any) -> Permission:
    if not request.HasField("perm"):
        raise AccessRefused(Refusal.PERMISSION_NOT_GIVEN)
    if not 0 <= request.perm.permType < len(_KINDS):
        raise AccessRefused(Refusal.INVALID_MANAGEMENT)
    return Permission(_KINDS[request.perm.permType], request.perm.key, request.perm.range_end)


def _message(name: str) -> str:
    """Return the name of a method's request message, which always begins with ``Auth``."""
    return f"{name}Request" if name.startswith("Auth") else f"Auth{name}Request"
