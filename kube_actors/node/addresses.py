"""Pod IP allocation (IPAM): asks the node's kube-proxy actor, or without one uses the pod CIDR."""

from ipaddress import ip_network

from kube_actors.actor import Actor, Address
from kube_actors.client import AddressAssigned, AssignAddress, NoAddress, ReleaseAddress

CALL_S = 10.0


class Addresses:
    """Pod IP allocator; ``assign`` is idempotent per pod UID."""

    def __init__(self, actor: Actor, proxy: Address | None, pod_cidr: str) -> None:
        self._actor = actor
        self._proxy = proxy
        self._cidr = pod_cidr
        self._offsets_by_pod: dict[str, int] = {}

    async def assign(self, uid: str, namespace: str, name: str) -> str:
        """Return the pod's IP address. Raises NoAddress, or the error of a failed proxy call."""
        if self._proxy is None:
            return self._allocate_from_cidr(uid)
        request = AssignAddress(uid, namespace, name)
        answer = await self._actor.call(self._proxy, request, timeout_s=CALL_S)
        assert isinstance(answer, AddressAssigned)
        return answer.ip

    def adopt(self, uid: str, ip: str) -> None:
        """Record the IP address of a pod that is already running."""
        if self._proxy is None:
            self._offsets_by_pod[uid] = int(ip_network(ip).network_address) - self._first()

    def release(self, uid: str) -> None:
        """Release the pod's IP address, without waiting for the proxy to reply."""
        if self._proxy is None:
            self._offsets_by_pod.pop(uid, None)
        else:
            self._actor.tell(self._proxy, ReleaseAddress(uid))

    def _allocate_from_cidr(self, uid: str) -> str:
        if uid not in self._offsets_by_pod:
            network = ip_network(self._cidr)
            taken = set(self._offsets_by_pod.values())
            last = network.num_addresses - 1
            free = next((n for n in range(2, last) if n not in taken), None)
            if free is None:
                raise NoAddress(self._cidr)
            self._offsets_by_pod[uid] = free
        return str(ip_network(self._cidr).network_address + self._offsets_by_pod[uid])

    def _first(self) -> int:
        return int(ip_network(self._cidr).network_address)
