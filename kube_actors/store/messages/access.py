"""Messages of etcd's Auth API: users, roles and permissions.

They apply only to clients of the etcd endpoint (``OnBehalf``), not to the cluster's own actors.
Every change goes through the log, so all members authorize alike
(https://etcd.io/docs/v3.5/op-guide/authentication/).
"""

from enum import StrEnum

from attrs import field

from kube_actors.actor import ActorError, message

ROOT = "root"
"""Name of the user required to enable authentication, and of the role with all permissions."""


class PermissionKind(StrEnum):
    """The kind of access that a permission grants (etcd's Permission.Type)."""

    READ = "read"
    WRITE = "write"
    READWRITE = "readwrite"


@message("store.permission")
class Permission:
    """Access to a key range. ``range_end`` is empty for one key, or a zero byte for no end."""

    kind: PermissionKind
    key: bytes
    range_end: bytes = b""


@message("store.user")
class User:
    """An etcd user. ``password`` is a hash; if it is empty, password login is disabled.

    ``since`` is the auth revision at which the password was set. Older tokens are invalid.
    """

    name: str
    roles: tuple[str, ...] = ()
    password: bytes = field(default=b"", repr=False)
    since: int = 0


@message("store.role")
class Role:
    """An etcd role. ``permissions`` are sorted by key."""

    name: str
    permissions: tuple[Permission, ...] = ()


@message("store.access")
class Access:
    """The complete auth state: all etcd users and roles at one auth revision.

    ``token_key`` is the key that signs tokens while authentication is enabled.
    """

    enabled: bool = False
    revision: int = 1
    token_key: bytes = field(default=b"", repr=False)
    users: tuple[User, ...] = ()
    roles: tuple[Role, ...] = ()


# -- changes, each answered by ``AuthStatus``


@message("store.auth_enable")
class AuthEnable:
    """Enable authentication. ``token_key`` is 32 random bytes, used to sign tokens."""

    token_key: bytes = field(repr=False)


@message("store.auth_disable")
class AuthDisable:
    """Disable authentication and invalidate all tokens."""


@message("store.user_add")
class UserAdd:
    """Add a user. ``password`` is already hashed, or empty for a certificate-only user."""

    name: str
    password: bytes = field(default=b"", repr=False)


@message("store.user_delete")
class UserDelete:
    """A request to delete an etcd user, which also invalidates the user's tokens."""

    name: str


@message("store.user_change_password")
class UserChangePassword:
    """Change a user's password, given as a hash. A user without a password stays without one."""

    name: str
    password: bytes = field(repr=False)


@message("store.user_grant_role")
class UserGrantRole:
    """A request to grant a role to an etcd user."""

    name: str
    role: str


@message("store.user_revoke_role")
class UserRevokeRole:
    """A request to revoke a role from an etcd user."""

    name: str
    role: str


@message("store.role_add")
class RoleAdd:
    """Add a role without permissions."""

    name: str


@message("store.role_delete")
class RoleDelete:
    """Delete a role and revoke it from all users."""

    name: str


@message("store.role_grant_permission")
class RoleGrantPermission:
    """Grant a role a permission, replacing any existing one for exactly the same range."""

    name: str
    permission: Permission


@message("store.role_revoke_permission")
class RoleRevokePermission:
    """Revoke a role's permission for exactly this range."""

    name: str
    key: bytes
    range_end: bytes = b""


AccessChange = (
    AuthEnable
    | AuthDisable
    | UserAdd
    | UserDelete
    | UserChangePassword
    | UserGrantRole
    | UserRevokeRole
    | RoleAdd
    | RoleDelete
    | RoleGrantPermission
    | RoleRevokePermission
)

# -- queries


@message("store.get_auth_status")
class GetAuthStatus:
    """Ask whether authentication is enabled. The response is ``AuthStatus``."""


@message("store.auth_status")
class AuthStatus:
    """Auth status. ``revision`` grows with every change of users, roles or permissions."""

    enabled: bool
    revision: int


@message("store.get_user")
class GetUser:
    """Get a ``User``, without the password. Non-root users may only get themselves."""

    name: str


@message("store.list_users")
class ListUsers:
    """List all user names. The response is ``Names``."""


@message("store.get_role")
class GetRole:
    """Get a ``Role``. Non-root users may only get roles that they have."""

    name: str


@message("store.list_roles")
class ListRoles:
    """List all role names. The response is ``Names``."""


@message("store.names")
class Names:
    """A sorted list of user or role names."""

    names: tuple[str, ...]


@message("store.may_read")
class MayRead:
    """Check that the user may read and watch a range. The response is ``AuthStatus``."""

    key: bytes
    range_end: bytes = b""


@message("store.may_enter")
class MayEnter:
    """Check that the user is authenticated, if auth is enabled. The response is ``AuthStatus``."""


@message("store.may_administer")
class MayAdminister:
    """Check that the user has the root role, if auth is enabled. The response is ``AuthStatus``."""


AccessQuestion = GetUser | ListUsers | GetRole | ListRoles | MayRead | MayEnter | MayAdminister


@message("store.get_password")
class GetPassword:
    """Request a user's record including the password hash, so that a login can be checked.

    Only the server for etcd's API may send this. The response is ``User``.
    """

    name: str


@message("store.issue_token")
class IssueToken:
    """Request an auth token for a user whose password has been verified.

    ``since`` is the auth revision at which that password was set.
    """

    name: str
    since: int


@message("store.token")
class Token:
    """A temporary auth token; the response to ``IssueToken``."""

    token: str = field(repr=False)


class Refusal(StrEnum):
    """The reason of an ``AccessRefused`` error. The strings are etcd's."""

    ROOT_USER_MISSING = "root user does not exist"
    ROOT_ROLE_MISSING = "root user does not have root role"
    USER_EXISTS = "user name already exists"
    USER_EMPTY = "user name is empty"
    USER_NOT_FOUND = "user name not found"
    ROLE_EXISTS = "role name already exists"
    ROLE_EMPTY = "role name is empty"
    ROLE_NOT_FOUND = "role name not found"
    WRONG_PASSWORD = "authentication failed, invalid user ID or password"
    PERMISSION_NOT_GIVEN = "permission not given"
    PERMISSION_DENIED = "permission denied"
    ROLE_NOT_GRANTED = "role is not granted to the user"
    PERMISSION_NOT_GRANTED = "permission is not granted to the role"
    NOT_ENABLED = "authentication is not enabled"
    INVALID_TOKEN = "invalid auth token"
    INVALID_MANAGEMENT = "invalid auth management"
    OLD_REVISION = "revision of auth store is old"


@message("store.access_refused")
class AccessRefused(ActorError):
    """An auth check or auth change failed. Nothing was changed."""

    reason: Refusal
