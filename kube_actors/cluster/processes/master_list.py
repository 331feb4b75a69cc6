"""The list of masters in a multi-process cluster, kept in step with Raft membership.

It starts from ``--join``. A process added to the group by name becomes a master and, like those in
``--join``, may use any actor address. So does one that acts as a master and has a master's
certificate: it may have been added while this one was away, or must be told of its removal. The
group alone decides who votes. Names are never dropped while this process runs.
"""

from collections.abc import Callable, Sequence

import anyio
import attrs

from kube_actors.actor import Actor, ActorError
from kube_actors.api import with_port
from kube_actors.cluster.config.validators import InvalidConfig
from kube_actors.cluster.processes.discovery import MasterAddress
from kube_actors.cluster.processes.join import Endpoint, Join, parse_endpoint
from kube_actors.cluster.store_administration import place_of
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
        self.learners: frozenset[int] = frozenset()
        self.changed: Callable[[tuple[int, ...]], None] = lambda places: None

    def may_hold(self, name: str, address: str, *, has_master_certificate: bool) -> bool:
        """Check a process's claim to an address, and admit it if that shows it to be a master."""
        if self.join.may_hold(name, address):
            return True
        number = address.rpartition("/")[2]
        others = [str(place) for place, holder in self.places.items() if holder not in ("", name)]
        if has_master_certificate and number.isdecimal() and number not in others:
            self.join.admitted.add(name)
        return self.join.is_master(name)

    def update(self, members: Sequence[MemberInfo]) -> None:
        """Update the list from the Raft membership; an empty membership is ignored."""
        if not members:
            return
        self.addresses = tuple(filter(None, map(_address_of, members)))
        self.learners = frozenset(place_of(one) for one in members if one.learner)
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
                # An update cannot clear the client URLs, so without any they stay as they are.
                if own is not None and (
                    (own.name, own.peer_urls) != (self.name, peer_urls)
                    or tuple(client_urls) not in ((), own.client_urls)
                ):
                    update = UpdateMember(own.id, peer_urls, tuple(client_urls), self.name)
                    await actor.call(address, update, timeout_s=ASK_S)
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
