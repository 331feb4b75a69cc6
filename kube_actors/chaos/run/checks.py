"""Finds the object that made an ``--always`` or ``--expect`` check fail. Pure."""

from collections.abc import Sequence

from kube_actors.campaign import Check, check_failure
from kube_actors.chaos.plan import Objects, name_of


def changed_object(before: Objects, after: Objects) -> str:
    """Name the objects that changed between two snapshots of the cluster.

    Objects are compared by Python identity, not by value.
    """
    old, new = (
        {id(obj): obj for some in side.values() for obj in some} for side in (before, after)
    )
    return ", ".join(sorted({name_of((old | new)[key]) for key in old.keys() ^ new.keys()})[:3])


def offender(checks: Sequence[Check], objects: Objects) -> str:
    """Name the object that makes a check fail; "the cluster" if no single object is to blame."""
    check = next(check for check in checks if check_failure([check], objects))
    failure = check_failure([check], objects)
    for plural, some in objects.items():
        if check_failure([check], {**objects, plural: []}) != failure:
            for count in range(1, len(some) + 1):
                if check_failure([check], {**objects, plural: some[:count]}) == failure:
                    return name_of(some[count - 1])
    return "the cluster"
