"""The list of masters in a multi-process cluster, kept in step with Raft membership.

It starts from ``--join``. A process added to the group by name becomes a master and, like those in
``--join``, may use any actor address. Names are never dropped while this process runs, because a
removed member must still be notified of its removal.
"""

from collections.abc import Callable, Sequence

import anyio
import attrs

from kube_actors.actor import Actor, ActorError
from kube_actors.api import with_port
from kube_actors.cluster.config import InvalidConfig
from kube_actors.cluster.processes.discovery import MasterAddress
from kube_actors.cluster.processes.join import Endpoint, Join, parse_endpoint
from kube_actors.store import GetStatus, ListMembers, MemberInfo, Members, MemberStatus
from kube_actors.store.messages import UpdateMember

FOLLOW_S = 0.5
ASK_S = 5.0


class MasterList:
    """Tracks which processes are masters, as members join and leave the Raft group.

    ``changed`` is a callback that receives the masters' numbers whenever the list changes.
    ``addresses`` has the members that have published where they listen.
    """

    def __init__(self, join: Join, name: str) -> None:
        self.join = attrs.evolve(join, admitted=set(join.admitted))
        self.name = name
        self.number = join.number(name)
        self.places = join.places
        self.addresses: tuple[MasterAddress, ...] = ()
        self.changed: Callable[[tuple[int, ...]], None] = lambda places: None

    def update(self, members: Sequence[MemberInfo]) -> None:
        """Update the list from the Raft membership; an empty membership is ignored."""
        if not members:
            return
        self.addresses = tuple(filter(None, map(_address_of, members)))
        self.join.admitted.update(one.name for one in members if one.name)
        known = self.join.places
        places = {place_of(one): one.name for one in members}
        found = {place: name or known.get(place, "") for place, name in places.items()}
        if found != self.places:
            self.places = found
            self.changed(tuple(found))

    async def follow(self, actor: Actor, endpoint: Endpoint, client_urls: Sequence[str]) -> None:
        """Poll the local member for the membership, and publish this master's name and URLs."""
        address = f"store/{self.number}"
        peer_urls = (f"https://{with_port(*endpoint)}",)
        while True:
            try:
                answer = await actor.call(address, ListMembers(serializable=True), timeout_s=ASK_S)
                assert isinstance(answer, Members)
                self.update(answer.members)
                status = await actor.call(address, GetStatus(), timeout_s=ASK_S)
                assert isinstance(status, MemberStatus)
                own = next((one for one in answer.members if one.id == status.member), None)
                wanted = (self.name, peer_urls, tuple(client_urls))
                if own is not None and (own.name, own.peer_urls, own.client_urls) != wanted:
                    said = UpdateMember(own.id, peer_urls, tuple(client_urls), self.name)
                    await actor.call(address, said, timeout_s=ASK_S)
            except ActorError:
                # The member is restarting or has no quorum: keep the current list.
                pass
            await anyio.sleep(FOLLOW_S)


def _address_of(member: MemberInfo) -> MasterAddress | None:
    if not member.name or not member.peer_urls:
        return None
    try:
        host, port = parse_endpoint(member.peer_urls[0].rpartition("//")[2], "peer URL")
    except InvalidConfig:
        # etcdctl can set any URL; the member replaces it with its own.
        return None
    return MasterAddress(member.name, place_of(member), host, port)


def place_of(member: MemberInfo) -> int:
    """Return the number of the master on which a store member runs.

    It differs from the Raft member ID after a rebuild, which gives the member a new ID.
    """
    rest = member.address.removeprefix("store/")
    return int(rest) if rest.isdecimal() else member.id
