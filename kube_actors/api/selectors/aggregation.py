"""ClusterRole aggregation: collects the rules of the roles that an aggregationRule selects."""

from collections.abc import Iterable, Mapping

from kube_actors.api.kinds import Object
from kube_actors.api.selectors.labels import from_label_selector


def aggregated_rules(
    name: str,
    selectors: Iterable[Object],
    others: Iterable[tuple[str, Mapping[str, str], list[Object]]],
) -> list[Object]:
    """Return the aggregated rules of ClusterRole ``name``, without duplicates.

    ``others`` holds the name, labels and rules of every ClusterRole; the role itself is skipped.
    Rules are ordered by selector, then by role name. Source: pkg/controller/clusterroleaggregation.
    """
    ordered = sorted((other for other in others if other[0] != name), key=lambda other: other[0])
    found: list[Object] = []
    for selector in selectors:
        chosen = from_label_selector(selector)
        for _, labels, rules in ordered:
            if chosen.matches(labels):
                found.extend(rule for rule in rules if rule not in found)
    return found
