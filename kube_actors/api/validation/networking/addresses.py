"""Validation of IPAddresses and ServiceCIDRs."""

from kube_actors.api import names
from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.validation.numbers import named, required, spec_of, unchanged


def ip_address(obj: Tree) -> Causes:
    """Validate an IPAddress's ``parentRef`` (``ValidateIPAddress``).

    Its name is validated with the rest of its metadata.
    """
    parent = spec_of(obj).get("parentRef")
    if not parent:
        yield Cause.required("spec.parentRef")
        return
    yield from required(parent, ("resource", "name"), "spec.parentRef")


def ip_address_update(new: Tree, old: Tree) -> Causes:
    """Validate an IPAddress update (``ValidateIPAddressUpdate``): ``parentRef`` is immutable."""
    parents = (spec_of(new).get("parentRef"), spec_of(old).get("parentRef"))
    yield from unchanged(*parents, "spec.parentRef")


def service_cidr(obj: Tree) -> Causes:
    """Validate a ServiceCIDR (``ValidateServiceCIDR``): it needs one or two valid CIDRs."""
    blocks = spec_of(obj).get("cidrs") or []
    if not blocks:
        yield Cause.required("spec.cidrs", "at least one CIDR required")
    if len(blocks) > 2:
        yield Cause.invalid("spec.cidrs", blocks, "may only hold up to 2 values")
    for index, block in enumerate(blocks):
        yield from named(block, f"spec.cidrs[{index}]", names.cidr)


def service_cidr_update(new: Tree, old: Tree) -> Causes:
    """Reject a change to a ServiceCIDR's ``cidrs``, since addresses were allocated from them."""
    yield from unchanged(spec_of(new).get("cidrs"), spec_of(old).get("cidrs"), "spec.cidrs")
