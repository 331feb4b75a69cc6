"""Pod IP address allocation (IPAM) for one node. Pure.

Addresses of the pod CIDR are assigned round robin, so that a released one is not reused at once: a
peer that still remembers it must not reach another pod. The first two addresses (network, node) and
the last are never assigned.
"""

import ipaddress


class AddressesExhausted(Exception):
    """Every address of the CIDR is assigned."""

    def __init__(self, cidr: str) -> None:
        super().__init__(f"no free pod address left in {cidr}: delete pods or give a wider CIDR")
        self.cidr = cidr


class PodAddresses:
    """One proxy's pod address allocator; ``assign`` is idempotent per pod uid."""

    def __init__(self, cidr: str) -> None:
        network = ipaddress.ip_network(cidr)
        # Do not keep the network object: it costs half a kilobyte on each of thousands of nodes.
        self._cidr, self._first, self._size = cidr, network.network_address, network.num_addresses
        if self._size < 4:
            raise ValueError(f"pod CIDR {cidr} is too small: it needs at least 4 addresses")
        self._by_pod: dict[str, str] = {}
        self._given: dict[str, None] = {}
        self._next = 2

    def __len__(self) -> int:
        return len(self._by_pod)

    def assign(self, pod_uid: str) -> str:
        """Return the pod's address, allocating one if needed; raises AddressesExhausted."""
        known = self._by_pod.get(pod_uid)
        if known is not None:
            return known
        usable = self._size - 3
        for _ in range(usable):
            address = str(self._first + self._next)
            self._next += 1
            if self._next >= self._size - 1:
                self._next = 2
            if address not in self._given:
                self._by_pod[pod_uid] = address
                self._given[address] = None
                return address
        raise AddressesExhausted(self._cidr)

    def remember(self, pod_uid: str, address: str) -> None:
        """Restore an assignment made before a restart; ignore addresses outside the CIDR."""
        if pod_uid in self._by_pod or address in self._given:
            return
        try:
            offset = int(ipaddress.ip_address(address)) - int(self._first)
        except ValueError:
            return
        if 0 <= offset < self._size:
            self._by_pod[pod_uid] = address
            self._given[address] = None
            # Continue after the highest address in use: lower ones may have just been released.
            self._next = max(self._next, offset + 1)
            if self._next >= self._size - 1:
                self._next = 2

    def skip(self) -> None:
        """After a restart, move the allocation cursor ahead by half of the pod CIDR.

        The API learns a pod's address only when its kubelet reports it, so the last few addresses
        assigned before the restart may be in use without a record. This skips them.
        """
        if self._by_pod:
            usable = self._size - 3
            self._next = 2 + (self._next - 2 + usable // 2) % usable

    def release(self, pod_uid: str) -> None:
        """Release a pod's address; do nothing if it has none."""
        address = self._by_pod.pop(pod_uid, None)
        if address is not None:
            del self._given[address]
