"""Validation of a Service's cluster IPs and IP families.

Whether an IP is free is checked later, when it is allocated. The rules are those of Kubernetes'
``ValidateServiceClusterIPsRelatedFields`` and ``initIPFamilyFields``. An error from either is
reported alone, before the rest of the Service is validated.
"""

from kube_actors.api import names
from kube_actors.api.addresses import ip_family
from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.validation.numbers import named, one_of

FAMILIES = ("IPv4", "IPv6")
_POLICIES = ("PreferDualStack", "RequireDualStack", "SingleStack")


def headless(spec: Tree) -> bool:
    """Check whether a Service is headless."""
    return spec.get("clusterIPs") == ["None"] or spec.get("clusterIP") == "None"


def families(spec: Tree) -> Causes:
    """Validate a defaulted Service's cluster IPs, IP families and IP family policy."""
    if spec.get("type") == "ExternalName":
        return
    found = list(_related(spec))
    yield from found
    if not found:
        yield from _contradictions(spec)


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
    own = [ip_family(address) for address in addresses]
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
        yield from named(address, f"spec.clusterIPs[{index}]", names.ip_address)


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
