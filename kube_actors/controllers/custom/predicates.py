"""Predicates, which decide whether an update of an object triggers a reconcile."""

from kube_actors.api import Object


def generation_changed(old: Object, new: Object) -> bool:
    """Accept an update only if it changes ``metadata.generation``, as a change of the spec does.

    Every update is accepted for a kind that has no generation, such as ConfigMap.
    """
    generation = new["metadata"].get("generation")
    return not generation or generation != old["metadata"].get("generation")
