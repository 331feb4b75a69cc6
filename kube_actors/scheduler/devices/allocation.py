"""DRA device allocator: a backtracking search over the requests of a pod's claims.

Requests are served in order, each by its first alternative that leaves a solution for the rest. The
search is bounded, because some claims have too many combinations to enumerate.
"""

from collections.abc import Iterator, Mapping, Sequence
from itertools import combinations
from typing import Any, NamedTuple

from kube_actors.api import Object
from kube_actors.api.cel import device_selector
from kube_actors.scheduler.devices.inventory import Inventory
from kube_actors.scheduler.devices.records import Device, DeviceClaim

RESULTS_MAX = 32
REQUESTS_MAX = 256
STEPS_MAX = 20_000
"""Maximum number of devices that one search may examine."""
_COST_MAX = 10_000
"""CEL cost limit for evaluating one expression on one device."""
_SELECTOR_RESULTS_MAX = 256


class Unallocatable(Exception):
    """Raised when device allocation hits an error, such as a bad CEL selector, or a search limit.

    The message gives the reason.
    """


class _Grant(NamedTuple):
    """The devices chosen for one request of a ResourceClaim.

    A claim's constraint can require devices to have the same value of an attribute. ``shared`` has
    that value for each such constraint, by the constraint's index.
    """

    claim: DeviceClaim
    request: str
    choice: Object
    devices: Sequence[Device]
    shared: Mapping[int, Any]


def allocate(
    claims: Sequence[DeviceClaim], inventory: Inventory, node: str, labels: Mapping[str, str]
) -> list[Object] | None:
    """Choose devices on one node for a pod's ResourceClaims.

    Returns an ``AllocationResult`` per claim, or None if the node cannot satisfy them all. Raises
    ``Unallocatable`` if a request is invalid or the search exceeds its limits.
    """
    requests = [
        (claim, each) for claim in claims for each in claim.devices_spec.get("requests") or ()
    ]
    if len(requests) > REQUESTS_MAX:
        raise Unallocatable(f"a pod's claims may have at most {REQUESTS_MAX} requests in total")
    grants = _Search(inventory, *inventory.reachable(node, labels)).allocate_requests(requests, [])
    if grants is None:
        return None
    return [_result(claim, [g for g in grants if g.claim is claim], inventory) for claim in claims]


class _Search:
    def __init__(self, inventory: Inventory, devices: list[Device], is_complete: bool) -> None:
        self._inventory, self._devices, self._is_complete = inventory, devices, is_complete
        self._steps = 0

    def allocate_requests(
        self, requests: list[tuple[DeviceClaim, Object]], grants: list[_Grant]
    ) -> list[_Grant] | None:
        if len(grants) == len(requests):
            return grants
        claim, request = requests[len(grants)]
        for choice in request.get("firstAvailable") or (request["exactly"],):
            name = f"{request['name']}/{choice['name']}" if "name" in choice else request["name"]
            for grant in self._candidate_grants(claim, name, choice, grants):
                self._steps += len(self._devices) + len(grants)
                if (found := self.allocate_requests(requests, [*grants, grant])) is not None:
                    return found
                if self._steps > STEPS_MAX:
                    raise Unallocatable("timed out trying to allocate devices")
        return None

    def _candidate_grants(
        self, claim: DeviceClaim, name: str, choice: Object, grants: list[_Grant]
    ) -> Iterator[_Grant]:
        """Yield every set of devices that could satisfy ``choice``, given the earlier
        ``grants``.
        """
        matching, own = (
            self._matching_devices(name, choice),
            [g for g in grants if g.claim is claim],
        )
        count = choice.get("count", len(matching) if self._is_complete else 0)
        if not 0 < count <= RESULTS_MAX - sum(len(each.devices) for each in own):
            return
        # An adminAccess request neither blocks other claims' devices nor is blocked by them.
        admin = choice.get("adminAccess")
        others = () if admin else (g for g in grants if not g.choice.get("adminAccess"))
        given = {device.id for each in (*own, *others) for device in each.devices}
        bound = {
            index: each["matchAttribute"]
            for index, each in enumerate(claim.devices_spec.get("constraints") or ())
            if _applies_to(each, name)
        }
        by_attributes: dict[tuple[Any, ...], list[Device]] = {}
        for device in matching:
            if device.id not in given and (admin or device.id not in self._inventory.taken):
                given.add(device.id)
                by_attributes.setdefault(tuple(map(device.attribute, bound.values())), []).append(
                    device
                )
        settled = {index: value for each in own for index, value in each.shared.items()}
        for values, devices in by_attributes.items():
            shared = dict(zip(bound, values, strict=True))
            if all(value and settled.get(at, value) == value for at, value in shared.items()):
                for some in combinations(devices, count):
                    yield _Grant(claim, name, choice, some, shared)

    def _matching_devices(self, name: str, choice: Object) -> list[Device]:
        kind = self._inventory.classes.get(choice["deviceClassName"])
        if kind is None:
            raise Unallocatable(
                f"request {name}: device class {choice['deviceClassName']} does not exist"
            )
        matching = self._inventory.tolerated(self._devices, choice)
        for selector in (*kind.get("selectors", ()), *choice.get("selectors", ())):
            matching = [each for each in matching if _selects(selector["cel"]["expression"], each)]
        return matching


def _selects(text: str, device: Device) -> bool:
    if text not in device.selector_results:
        expression = device_selector(text)
        if expression.program is None:
            raise Unallocatable(expression.error)
        value, _, error = expression.program.evaluate({"device": device.value}, _COST_MAX)
        if not isinstance(value, bool):
            raise Unallocatable(f"CEL runtime error: {error or 'the result is not a bool'}")
        if len(device.selector_results) >= _SELECTOR_RESULTS_MAX:
            device.selector_results.clear()
        device.selector_results[text] = value
    return device.selector_results[text]


def _applies_to(rule: Object, request: str) -> bool:
    """Check whether a constraint or configuration applies to a request.

    One that names no request applies to all; naming a request includes its subrequests.
    """
    named = rule.get("requests")
    return not named or request in named or request.partition("/")[0] in named


def _result(claim: DeviceClaim, grants: list[_Grant], inventory: Inventory) -> Object:
    results, config = [], []
    node_selector_term: dict[str, list[Object]] = {}
    for grant in grants:
        kept: Object = {
            key: grant.choice[key] for key in ("adminAccess", "tolerations") if key in grant.choice
        }
        for device in grant.devices:
            named: Object = dict(zip(("driver", "pool", "device"), device.id, strict=True))
            results.append({"request": grant.request, **named, **kept})
            for key, wanted in device.node_selector_term.items():
                known = node_selector_term.setdefault(key, [])
                known += [each for each in wanted if each not in known]
        of_class = inventory.classes[grant.choice["deviceClassName"]].get("config", ())
        config += [{"source": "FromClass", "requests": [grant.request], **c} for c in of_class]
    config += [
        {"source": "FromClaim", **each}
        for each in claim.devices_spec.get("config", ())
        if any(_applies_to(each, grant.request) for grant in grants)
    ]
    devices = {key: some for key, some in (("results", results), ("config", config)) if some}
    return {
        "devices": devices,
        **(
            {"nodeSelector": {"nodeSelectorTerms": [node_selector_term]}}
            if node_selector_term
            else {}
        ),
    }
