"""The same users at a real etcd and at ours: the same answers, refusals, codes and texts.

Each step says who asks: nobody, somebody with a password, or whoever brings a token of his own
making. What is not compared: tokens, how the auth revision counts from the first start, and what
later etcds than this 3.5.1 mended: it does not look into transactions inside others, lets anybody
compact, does not say what the role root may, and says "auth: permission denied" without a code
where the root alone may go.
"""

from collections.abc import Iterator
from random import Random
from typing import Any

import anyio
import pytest

from kube_actors.etcd.addresses import parse_endpoints
from kube_actors.etcd.schema import pb
from kube_actors.net.grpc import Channel, GrpcError
from tests.etcd.real_etcd import RealEtcd, real_etcd
from tests.etcd.requests import shift
from tests.etcd.test_differential import empty
from tests.etcd.wires import etcd_world
from tests.support.programs import ETCD_3_5

pytestmark = [pytest.mark.real_time, pytest.mark.system("etcd3.5", "etcdctl")]

READ, WRITE, READWRITE = 0, 1, 2
ROOT = ("root", "secret")
ANN = ("ann", "pw")
Step = tuple[Any, str, dict[str, Any]]
"""Who, the method without its service, and the fields of the request."""

_SERVICES = {"Range": "KV", "Put": "KV", "DeleteRange": "KV", "Txn": "KV"}
_MAINTENANCE = ("Defragment", "HashKV", "Hash")
_UNTOLD = ("cluster_id", "member_id", "raft_term")


def path_of(method: str) -> tuple[str, str]:
    """Return the path of a method and the name of its messages."""
    if method.startswith("Lease"):
        return f"/etcdserverpb.Lease/{method}", method
    if method in _MAINTENANCE:
        return f"/etcdserverpb.Maintenance/{method}", method
    if method in _SERVICES:
        return f"/etcdserverpb.{_SERVICES[method]}/{method}", method
    message = method if method.startswith("Auth") else f"Auth{method}"
    return f"/etcdserverpb.Auth/{method}", message


class Side:
    """One of the two, with the tokens that its users were given."""

    def __init__(self, channel: Channel, first: int = 0) -> None:
        self.channel = channel
        self.first = first
        self._tokens: dict[Any, str] = {}

    async def ask(self, step: Step) -> str:
        """Return the answer, or the refusal, in words that can be compared."""
        who, method, fields = step
        try:
            answer = await self.call(who, method, fields)
        except GrpcError as error:
            return f"{error.code.name}: {error.text}"
        shift(answer, -self.first)
        for name in _UNTOLD:
            answer.header.ClearField(name)
        if isinstance(answer, pb.AuthStatusResponse):
            answer.authRevision = 0
        if isinstance(answer, pb.AuthenticateResponse):
            answer.token = "a token"
        return str(answer)

    async def call(self, who: Any, method: str, fields: dict[str, Any]) -> Any:
        """As clients do: a token that is old or void is asked for anew, once."""
        path, name = path_of(method)
        request = getattr(pb, f"{name}Request")(**fields).SerializeToString()
        for attempt in (1, 2):
            metadata = [(b"token", (await self._token(who)).encode())] if who else None
            try:
                data = await self.channel.unary(path, request, 30, metadata)
            except GrpcError as error:
                stale = "revision of auth store is old" in error.text or "token" in error.text
                if attempt == 2 or not stale or isinstance(who, str):
                    raise
                self._tokens.pop(who, None)
            else:
                return getattr(pb, f"{name}Response").FromString(data)
        raise AssertionError

    async def _token(self, who: Any) -> str:
        if isinstance(who, str):
            return who
        if who not in self._tokens:
            answer = await self.call(None, "Authenticate", {"name": who[0], "password": who[1]})
            self._tokens[who] = answer.token
        return self._tokens[who]

    async def clear(self) -> None:
        """Leave no user, role or key."""
        try:
            await self.call(ROOT, "AuthDisable", {})
        except GrpcError:
            # It is off already, or what follows says why not.
            pass
        for name in (await self.call(None, "UserList", {})).users:
            await self.call(None, "UserDelete", {"name": name})
        for name in (await self.call(None, "RoleList", {})).roles:
            await self.call(None, "RoleDelete", {"role": name})
        self._tokens.clear()
        self.first = await empty(self.channel)


def grant(role: str, kind: int, key: bytes, range_end: bytes = b"") -> Step:
    perm = pb.Permission(permType=kind, key=key, range_end=range_end)
    return (ROOT, "RoleGrantPermission", {"name": role, "perm": perm})


BEGIN: list[Step] = [
    (None, "UserAdd", {"name": "root", "password": "secret"}),
    (None, "UserGrantRole", {"user": "root", "role": "root"}),
    (None, "UserAdd", {"name": "ann", "password": "pw"}),
    (None, "RoleAdd", {"name": "reader"}),
    (None, "UserGrantRole", {"user": "ann", "role": "reader"}),
    (None, "AuthEnable", {}),
]


def operation(**fields: Any) -> Any:
    return pb.RequestOp(**fields)


PUT_A = operation(request_put=pb.PutRequest(key=b"a"))
PUT_Z = operation(request_put=pb.PutRequest(key=b"z"))
GET_A = operation(request_range=pb.RangeRequest(key=b"a"))
GET_Z = operation(request_range=pb.RangeRequest(key=b"z"))
DELETE_A = operation(request_delete_range=pb.DeleteRangeRequest(key=b"a"))
DELETE_Z = operation(request_delete_range=pb.DeleteRangeRequest(key=b"z", prev_kv=True))

SCRIPTS: dict[str, list[Step]] = {
    "users and roles while nobody is asked": [
        (None, "AuthStatus", {}),
        (None, "AuthEnable", {}),
        (None, "Authenticate", {"name": "root", "password": "x"}),
        (None, "UserAdd", {"name": "", "password": "x"}),
        (None, "UserAdd", {"name": "root", "password": "secret"}),
        (None, "UserAdd", {"name": "root", "password": "secret"}),
        (None, "AuthEnable", {}),
        (None, "UserGet", {"name": "root"}),
        (None, "UserGet", {"name": "nobody"}),
        (None, "UserGrantRole", {"user": "root", "role": "none"}),
        (None, "UserGrantRole", {"user": "nobody", "role": "root"}),
        (None, "UserGrantRole", {"user": "root", "role": "root"}),
        (None, "UserGrantRole", {"user": "root", "role": "root"}),
        (None, "UserRevokeRole", {"name": "root", "role": "reader"}),
        (None, "UserRevokeRole", {"name": "nobody", "role": "reader"}),
        (None, "UserDelete", {"name": "nobody"}),
        (None, "UserChangePassword", {"name": "nobody", "password": "x"}),
        (None, "RoleAdd", {"name": ""}),
        (None, "RoleAdd", {"name": "reader"}),
        (None, "RoleAdd", {"name": "reader"}),
        (None, "RoleAdd", {"name": "a"}),
        (None, "RoleGet", {"role": "none"}),
        (None, "RoleGrantPermission", {"name": "reader"}),
        grant("none", READ, b"a"),
        grant("reader", READ, b"b", b"c"),
        grant("reader", READ, b"a"),
        grant("reader", WRITE, b"a"),
        grant("reader", READWRITE, b"c", b"\0"),
        (None, "RoleGet", {"role": "reader"}),
        (None, "RoleRevokePermission", {"role": "reader", "key": b"b"}),
        (None, "RoleRevokePermission", {"role": "reader", "key": b"b", "range_end": b"c"}),
        (None, "RoleRevokePermission", {"role": "none", "key": b"b"}),
        (None, "RoleGet", {"role": "reader"}),
        (None, "UserGrantRole", {"user": "root", "role": "reader"}),
        (None, "UserGrantRole", {"user": "root", "role": "a"}),
        (None, "UserGet", {"name": "root"}),
        (None, "RoleDelete", {"role": "reader"}),
        (None, "RoleDelete", {"role": "reader"}),
        (None, "UserGet", {"name": "root"}),
        (None, "UserList", {}),
        (None, "RoleList", {}),
        (None, "AuthDisable", {}),
    ],
    "who is asked must say who he is": [
        *BEGIN,
        (None, "AuthEnable", {}),
        (None, "Put", {"key": b"a"}),
        (None, "Range", {"key": b"a"}),
        (None, "Range", {"key": b"a", "serializable": True}),
        (None, "DeleteRange", {"key": b"a"}),
        (None, "Txn", {"success": [PUT_A]}),
        (None, "UserList", {}),
        (None, "UserGet", {"name": "ann"}),
        ("nonsense", "Put", {"key": b"a"}),
        ("abc.1", "Range", {"key": b"a"}),
        (None, "Authenticate", {"name": "ann", "password": "wrong"}),
        (None, "Authenticate", {"name": "nobody", "password": "pw"}),
        (None, "Authenticate", {"name": "ann", "password": "pw"}),
        (ROOT, "Put", {"key": b"a"}),
        (ROOT, "UserAdd", {"name": "bob", "options": pb.UserAddOptions(no_password=True)}),
        (None, "Authenticate", {"name": "bob", "password": ""}),
        (ROOT, "UserChangePassword", {"name": "bob", "password": "x"}),
        (None, "Authenticate", {"name": "bob", "password": "x"}),
        (ROOT, "UserChangePassword", {"name": "ann", "password": "new"}),
        (ANN, "Range", {"key": b"a"}),
        (("ann", "new"), "UserGet", {"name": "ann"}),
        (ROOT, "UserDelete", {"name": "ann"}),
        (("ann", "new"), "UserGet", {"name": "ann"}),
    ],
    "the root stays": [
        *BEGIN,
        (ROOT, "UserDelete", {"name": "root"}),
        (ROOT, "RoleDelete", {"role": "root"}),
        (ROOT, "UserRevokeRole", {"name": "root", "role": "root"}),
        (ANN, "UserAdd", {"name": "eve", "password": "x"}),
        (ANN, "UserGrantRole", {"user": "ann", "role": "root"}),
        (ANN, "AuthDisable", {}),
        (ANN, "UserList", {}),
        (ANN, "RoleList", {}),
        (ANN, "UserGet", {"name": "ann"}),
        (ANN, "UserGet", {"name": "root"}),
        (ANN, "RoleGet", {"role": "reader"}),
        (ANN, "RoleGet", {"role": "root"}),
        (ROOT, "Defragment", {}),
        (ROOT, "RoleAdd", {"name": "root"}),
        (ROOT, "AuthDisable", {}),
        (None, "UserList", {}),
    ],
    "every operation of a transaction counts": [
        *BEGIN,
        grant("reader", READWRITE, b"a"),
        grant("reader", READ, b"b"),
        (ANN, "Txn", {"success": [PUT_A, GET_A]}),
        (ANN, "Txn", {"success": [PUT_Z]}),
        (ANN, "Txn", {"failure": [PUT_Z]}),
        (ANN, "Txn", {"success": [GET_Z]}),
        (ANN, "Txn", {"failure": [GET_A], "compare": [pb.Compare(key=b"z")]}),
        (ANN, "Txn", {"success": [GET_A], "compare": [pb.Compare(key=b"a", range_end=b"c")]}),
        (ANN, "Txn", {"success": [DELETE_Z]}),
        (ANN, "Txn", {"success": [DELETE_A]}),
        (ANN, "Txn", {"success": [operation(request_txn=pb.TxnRequest(success=[GET_A]))]}),
        (ANN, "Put", {"key": b"b"}),
        grant("reader", WRITE, b"b"),
        (ANN, "Put", {"key": b"b"}),
        (ANN, "Put", {"key": b"b", "prev_kv": True}),
        (ANN, "DeleteRange", {"key": b"b", "prev_kv": True}),
        (ANN, "DeleteRange", {"key": b"b"}),
    ],
    "a lease is its keys'": [
        *BEGIN,
        grant("reader", READWRITE, b"a"),
        (ROOT, "LeaseGrant", {"ID": 5, "TTL": 1000}),
        (ROOT, "LeaseGrant", {"ID": 6, "TTL": 1000}),
        (ROOT, "Put", {"key": b"z", "lease": 5}),
        (ANN, "Put", {"key": b"a", "lease": 5}),
        (ANN, "Put", {"key": b"a", "lease": 6}),
        (ANN, "LeaseRevoke", {"ID": 5}),
        (ANN, "LeaseRevoke", {"ID": 6}),
        (ANN, "Range", {"key": b"a"}),
        (ROOT, "LeaseRevoke", {"ID": 5}),
    ],
}


@pytest.fixture(autouse=True)
def cheap(monkeypatch: pytest.MonkeyPatch) -> None:
    """The parameters lie beside each hash: these are as good for a test."""
    monkeypatch.setattr("kube_actors.store.auth.passwords._LOG_N", 2)


async def _compare(url: str, script: list[Step]) -> None:
    async with etcd_world() as world, anyio.create_task_group() as tasks:
        theirs = Side(Channel(parse_endpoints(url), tasks.start_soon))
        ours = Side(world.channel)
        try:
            for side in (theirs, ours):
                await side.clear()
            for number, step in enumerate(script):
                expected, found = await theirs.ask(step), await ours.ask(step)
                assert found == expected, f"step {number}: {step}"
        finally:
            with anyio.CancelScope(shield=True):
                await theirs.clear()
        tasks.cancel_scope.cancel()


@pytest.fixture(scope="module")
def etcd(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RealEtcd]:
    with real_etcd(tmp_path_factory.mktemp("etcd"), program=ETCD_3_5) as running:
        yield running


@pytest.mark.parametrize("name", list(SCRIPTS))
def test_users_are_treated_as_by_a_real_etcd(etcd: RealEtcd, name: str) -> None:
    anyio.run(_compare, etcd.url, SCRIPTS[name])


KEYS = (b"a", b"ab", b"b", b"c", b"\0")
ENDS = (b"", b"", b"ab", b"b", b"c", b"d", b"\0")


def rounds(chance: Random) -> Iterator[Step]:
    """Give a role some ranges, ask for others, take them away again."""
    valid = [(key, end) for key in KEYS for end in ENDS if end in (b"", b"\0") or key < end]
    for _ in range(25):
        held = chance.sample(valid, chance.randint(1, 3))
        yield from (grant("reader", chance.randrange(3), *one) for one in held)
        for _ in range(8):
            key, end = chance.choice(valid)
            fields = {"key": key, "range_end": end}
            yield (ANN, chance.choice(("Range", "DeleteRange")), fields)
        for key, end in dict.fromkeys(held):
            fields = {"role": "reader", "key": key, "range_end": end}
            yield (ROOT, "RoleRevokePermission", fields)


def test_ranges_add_up_as_at_a_real_etcd(etcd: RealEtcd) -> None:
    anyio.run(_compare, etcd.url, [*BEGIN, *rounds(Random(5))])
