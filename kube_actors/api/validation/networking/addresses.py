"""Validation of IPAddresses and ServiceCIDRs."""

from kube_actors.api import names
from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.validation.numbers import named, required, spec_of


def ip_address(obj: Tree) -> Causes:
    """Validate an IPAddress's ``parentRef`` (``ValidateIPAddress``).

    Its name is validated with the rest of its metadata.
    """
    parent = spec_of(obj).get("parentRef")
    if not parent:
        yield Cause.required("spec.parentRef")
        return
    yield from required(parent, ("resource", "name"), "spec.parentRef")


def service_cidr(obj: Tree) -> Causes:
    """Validate a ServiceCIDR (``ValidateServiceCIDR``): it needs one or two valid CIDRs."""
    blocks = spec_of(obj).get("cidrs") or []
    if not blocks:
        yield Cause.required("spec.cidrs", "at least one CIDR required")
    if len(blocks) > 2:
        yield Cause.invalid("spec.cidrs", blocks, "may only hold up to 2 values")
    for index, block in enumerate(blocks):
        yield from named(block, f"spec.cidrs[{index}]", names.cidr)
