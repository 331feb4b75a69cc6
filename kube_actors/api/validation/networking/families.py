"""Which addresses and IP families a Service may ask for on a cluster of IPv4 alone.

The rules are those of ``ValidateServiceClusterIPsRelatedFields`` and of the allocator's
``initIPFamilyFields``, which refuse before anything else is looked at, each for itself.
"""

import ipaddress

from kube_actors.api import names
from kube_actors.api.causes import Cause
from kube_actors.api.validation.numbers import Causes, Tree, one_of

FAMILIES = ("IPv4", "IPv6")
_POLICIES = ("PreferDualStack", "RequireDualStack", "SingleStack")
_SERVED = "IPv4"


def headless(spec: Tree) -> bool:
    """Whether a Service wants no address."""
    return spec.get("clusterIPs") == ["None"] or spec.get("clusterIP") == "None"


def families(spec: Tree) -> Causes:
    """Check a defaulted Service's addresses, their families and how many it wants."""
    if spec.get("type") == "ExternalName":
        return
    found = list(_related(spec))
    yield from found
    if not found:
        found = list(_contradictions(spec))
        yield from found
    # A headless Service without a selector gets no address, and leads wherever its owner wants.
    if not found and not (headless(spec) and not spec.get("selector")):
        yield from _not_served(spec)


def _related(spec: Tree) -> Causes:
    addresses, given = spec.get("clusterIPs") or [], spec.get("ipFamilies") or []
    first = spec.get("clusterIP") or ""
    if addresses and not first:
        yield Cause.invalid(
            "spec.clusterIPs", addresses, "must be empty when `clusterIP` is not specified"
        )
    if first and addresses and addresses[0] != first:
        yield Cause.invalid("spec.clusterIPs", addresses, "first value must match `clusterIP`")
    for index, family in enumerate(given):
        if family not in FAMILIES:
            yield Cause.not_supported(f"spec.ipFamilies[{index}]", family, FAMILIES)
        if family in given[:index]:
            yield Cause.duplicate(f"spec.ipFamilies[{index}]", family)
    yield from one_of(spec, "ipFamilyPolicy", "spec", _POLICIES)
    faults = list(_addresses(addresses))
    yield from faults
    if len(addresses) > len(FAMILIES):
        yield Cause.invalid("spec.clusterIPs", addresses, "may only hold up to 2 values")
    if faults or headless(spec):
        return
    own = [family_of(address) for address in addresses]
    if len(set(own)) < len(own):
        detail = "may specify no more than one IP for each IP family"
        yield Cause.invalid("spec.clusterIPs", addresses, detail)
    for index, (address, family, wanted) in enumerate(zip(addresses, own, given, strict=False)):
        if family != wanted:
            detail = f"expected an {wanted} value as indicated by `ipFamilies[{index}]`"
            yield Cause.invalid(f"spec.clusterIPs[{index}]", address, detail)


def _addresses(addresses: list[str]) -> Causes:
    for index, address in enumerate(addresses):
        if not index and address == "None":
            if len(addresses) > 1:
                detail = "'None' must be the first and only value"
                yield Cause.invalid("spec.clusterIPs", addresses, detail)
            continue
        for fault in names.ip_address(address):
            yield Cause.invalid(f"spec.clusterIPs[{index}]", address, fault)


def family_of(address: str) -> str:
    """Return ``IPv4`` or ``IPv6``; raises ``ValueError`` for what is no address."""
    return f"IPv{ipaddress.ip_address(address).version}"


def _contradictions(spec: Tree) -> Causes:
    policy, given = spec.get("ipFamilyPolicy"), spec.get("ipFamilies") or []
    addresses = spec.get("clusterIPs") or []
    if policy == "SingleStack":
        for several, what in ((addresses, "cluster IPs"), (given, "IP families")):
            if len(several) == len(FAMILIES):
                detail = (
                    "must be 'RequireDualStack' or 'PreferDualStack' when multiple "
                    f"{what} are specified"
                )
                yield Cause.invalid("spec.ipFamilyPolicy", policy, detail)
    for index, address in enumerate(addresses[len(given) :], len(given)):
        if address != "None" and family_of(address) != _SERVED:
            detail = f"{family_of(address)} is not configured on this cluster"
            yield Cause.invalid(f"spec.clusterIPs[{index}]", addresses, detail)


def _not_served(spec: Tree) -> Causes:
    if spec.get("ipFamilyPolicy") == "RequireDualStack":
        detail = "this cluster is not configured for dual-stack services"
        yield Cause.invalid("spec.ipFamilyPolicy", "RequireDualStack", detail)
    for index, family in enumerate(spec.get("ipFamilies") or ()):
        if family != _SERVED:
            path = f"spec.ipFamilies[{index}]"
            yield Cause.invalid(path, family, "not configured on this cluster")
