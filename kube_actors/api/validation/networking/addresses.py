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
    yield from named(parent.get("group") or None, "spec.parentRef.group", names.dns1123_subdomain)
    for key in ("resource", "name", "namespace"):
        yield from named(parent.get(key), f"spec.parentRef.{key}", names.path_segment)


def service_cidr(obj: Tree) -> Causes:
    """Validate a ServiceCIDR (``ValidateServiceCIDR``): it needs one or two valid CIDRs."""
    blocks = spec_of(obj).get("cidrs") or []
    if not blocks:
        yield Cause.required("spec.cidrs", "at least one CIDR required")
    if len(blocks) > 2:
        yield Cause.invalid("spec.cidrs", blocks, "may only hold up to 2 values")
    for index, block in enumerate(blocks):
        yield from named(block, f"spec.cidrs[{index}]", names.cidr)
    is_valid_pair = len(blocks) == 2 and not any(map(names.cidr, blocks))
    if is_valid_pair and (":" in blocks[0]) == (":" in blocks[1]):
        yield Cause.invalid("spec.cidrs", blocks, "may specify no more than one CIDR per IP family")


def service_cidr_update(new: Tree, old: Tree) -> Causes:
    """Validate a ServiceCIDR update, which may only add a CIDR of the other IP family."""
    blocks, before = spec_of(new).get("cidrs") or [], spec_of(old).get("cidrs") or []
    if (len(before), len(blocks)) == (1, 2):
        yield from service_cidr(new)
    elif len(before) != len(blocks):
        yield from unchanged(blocks, before, "spec.cidrs")
        return
    for index, block in enumerate(before):
        yield from unchanged(blocks[index], block, f"spec.cidrs[{index}]")
