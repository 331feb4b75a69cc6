"""DRA device inventory: devices indexed by node and pool, and which of them are allocated.

As with an assumed pod, a device counts as taken from the decision on; the allocation stays in
``assumed`` until it is written.
"""

from collections import Counter
from collections.abc import Mapping
from typing import Any

from kube_actors.api import Object, Taint, tolerations_of
from kube_actors.scheduler.devices.records import Device, DeviceClaim, DeviceId, Slice

Key = tuple[str, str]


class Inventory:
    """One scheduler's cache of DRA objects; ``classes`` maps DeviceClass names to specs."""

    def __init__(self) -> None:
        self.classes: dict[str, Object] = {}
        self.claims: dict[Key, DeviceClaim] = {}
        self._taint_rules: dict[str, Object] = {}
        self.assumed: dict[Key, Object] = {}
        self.taken: Counter[DeviceId] = Counter()
        self._by_node: dict[str, list[Slice]] = {}
        self._by_pool: dict[tuple[str, str], list[Slice]] = {}

    def set_class(self, old: Object | None, new: Object | None) -> None:
        """Add, update or remove a DeviceClass."""
        if old is not None:
            del self.classes[old["metadata"]["name"]]
        if new is not None:
            self.classes[new["metadata"]["name"]] = new["spec"]

    def set_taint_rule(self, old: Object | None, new: Object | None) -> None:
        """Add, update or remove a DeviceTaintRule."""
        if old is not None:
            del self._taint_rules[old["metadata"]["name"]]
        if new is not None:
            self._taint_rules[new["metadata"]["name"]] = new["spec"]

    def tolerated(self, devices: list[Device], request: Object) -> list[Device]:
        """Return the devices that have no taint which ``request`` does not tolerate."""
        for rule in self._taint_rules.values():
            taint = Taint(*(rule["taint"].get(key, "") for key in ("key", "value", "effect")))
            is_tolerated = any(each.tolerates(taint) for each in tolerations_of(request))
            # A rule without a selector selects no device, and an empty selector every device.
            if taint.effect != "None" and not is_tolerated and "deviceSelector" in rule:
                devices = [each for each in devices if not each.is_selected(rule["deviceSelector"])]
        return devices

    def set_slice(self, old: Slice | None, new: Slice | None) -> None:
        """Add, update or remove a ResourceSlice."""
        if old is not None:
            _drop(self._by_node, old.node, old)
            _drop(self._by_pool, old.pool, old)
        if new is not None:
            self._by_node.setdefault(new.node, []).append(new)
            self._by_pool.setdefault(new.pool, []).append(new)

    def set_claim(self, key: Key, new: DeviceClaim | None) -> None:
        """Add, update or (with None) remove a ResourceClaim.

        A version no newer than the cached one is ignored, because the response to the scheduler's
        own write may arrive before earlier watch events.
        """
        old = self.claims.get(key)
        if old is not None:
            if new is not None and new.revision <= old.revision:
                return
            self._count(self.claims.pop(key).allocation, -1)
        if new is not None:
            self.claims[key] = new
            self._count(new.allocation, 1)

    def assume_allocation(self, key: Key, allocation: Object) -> None:
        """Mark the devices of a ResourceClaim's allocation as taken, before it is written."""
        self.assumed[key] = allocation
        self._count(allocation, 1)

    def withdraw(self, key: Key) -> None:
        """Drop an assumed allocation once its write has succeeded or failed for good."""
        self._count(self.assumed.pop(key, None), -1)

    def _count(self, allocation: Object | None, change: int) -> None:
        for each in allocation["devices"].get("results", ()) if allocation else ():
            if not each.get("adminAccess"):
                device = (each["driver"], each["pool"], each["device"])
                self.taken[device] += change
                if not self.taken[device]:
                    del self.taken[device]

    def reachable(self, node: str, labels: Mapping[str, str]) -> tuple[list[Device], bool]:
        """Return the devices that a node can use, and whether that list is complete.

        It is incomplete while a driver has published only some slices of a pool's newest
        generation.
        """
        devices: list[Device] = []
        whole = True
        for each in (*self._by_node.get(node, ()), *self._by_node.get("", ())):
            if each.term is None or each.term.matches(labels, node):
                pool = self._by_pool[each.pool]
                newest = max(pool, key=lambda part: part.generation)
                if sum(part.generation == newest.generation for part in pool) != newest.count:
                    whole = False
                elif each.generation == newest.generation:
                    devices += each.devices
        return devices, whole


def _drop(index: dict[Any, list[Slice]], key: Any, gone: Slice) -> None:
    index[key] = [each for each in index[key] if each.name != gone.name]
    if not index[key]:
        del index[key]
