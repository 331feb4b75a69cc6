"""List ordering for strategic merge patch: interleaves the patch's order with the live order.

Elements are matched by merge key, or by value if they are not objects. Elements that only the
server has stay next to their neighbours in the live list where possible.
"""

from collections.abc import Hashable
from typing import Any

from kube_actors.api.causes import go_type, printed, shortened
from kube_actors.api.errors import StatusError, unexpected, unprocessable
from kube_actors.api.patches.equality import identity, same


def no_merge_key(element: Any, merge_key: str) -> StatusError:
    """Build the error for an element that lacks the merge key of its list."""
    where = shortened(printed(element))
    return unexpected(f"map: {where} does not contain declared merge key: {merge_key}")


def element_key(element: Any, merge_key: str) -> Any:
    """Return the value that identifies a list element in a strategic merge patch.

    That is its field ``merge_key``, or the element itself if ``merge_key`` is empty.
    """
    if not merge_key:
        return element
    if not isinstance(element, dict):
        raise unexpected(f"expected a map[string]interface {{}}, but received a {go_type(element)}")
    if merge_key not in element:
        raise no_merge_key(element, merge_key)
    return element[merge_key]


def position(elements: list[Any], key: Any, merge_key: str) -> int:
    """Return the index of the list element whose merge key has the value ``key``, or -1."""
    for index, element in enumerate(elements):
        if not merge_key:
            if same(element, key):
                return index
        elif not isinstance(element, dict):
            raise unexpected(f"value for key {index} is not a map")
        elif merge_key in element and same(element[merge_key], key):
            return index
    return -1


class Positions:
    """Index from merge key to first position in a list, built once for many lookups."""

    def __init__(self, elements: list[Any], merge_key: str) -> None:
        self._merge_key = merge_key
        self._first: dict[Hashable, int] = {}
        self._no_map = -1
        for index, element in enumerate(elements):
            if merge_key and not isinstance(element, dict):
                self._no_map = index
                break
            self.add(element, index)

    def add(self, element: Any, index: int) -> None:
        """Record the position of an element that was appended to the list."""
        if not self._merge_key:
            self._first.setdefault(identity(element), index)
        elif self._merge_key in element:
            self._first.setdefault(identity(element[self._merge_key]), index)

    def of(self, key: Any) -> int:
        """Return the index of the first element whose merge key has the value ``key``, or -1.

        Raises the same errors as the function ``position``.
        """
        found = self._first.get(identity(key), -1)
        if found < 0 and self._no_map >= 0:
            raise unexpected(f"value for key {self._no_map} is not a map")
        return found


def check_elements(*lists: list[Any]) -> type | None:
    """Check that all elements of the given lists have the same type, and return that type.

    Raises ``StatusError`` for mixed types and for lists of lists.
    """
    kind: type | None = None
    for elements in lists:
        for element in elements:
            if isinstance(element, list):
                raise unprocessable("lists of lists are not supported")
            if kind is not None and type(element) is not kind:
                where = shortened(printed(elements))
                raise unexpected(f"list element types are not identical: {where}")
            kind = type(element)
    return kind


def unique(elements: list[Any]) -> list[Any]:
    """Remove duplicates, keeping first occurrences in order; values are compared as JSON."""
    kept: dict[Hashable, Any] = {}
    for element in elements:
        kept.setdefault(identity(element), element)
    return list(kept.values())


def _sorted_by(elements: list[Any], order: list[Any], merge_key: str) -> list[Any]:
    places = []
    positions = Positions(order, merge_key)
    for element in elements:
        found = positions.of(element_key(element, merge_key))
        places.append(found if found >= 0 else len(order))
    return [elements[index] for index in sorted(range(len(elements)), key=places.__getitem__)]


def _deletions_last(elements: list[Any]) -> tuple[list[Any], list[Any]]:
    kept: list[Any] = []
    deletions: list[Any] = []
    for element in elements:
        deletes = isinstance(element, dict) and element.get("$patch") == "delete"
        (deletions if deletes else kept).append(element)
    return kept, deletions


def normalize(elements: list[Any], order: list[Any], merge_key: str) -> list[Any]:
    """Sort a list's elements into the order that they have in the list ``order``.

    Elements are matched by merge key, and ``$patch: delete`` directives come last.
    """
    kept, deletions = _deletions_last(elements)
    return _sorted_by(kept, order, merge_key) + deletions


def in_order(merged: list[Any], wanted: list[Any], live: list[Any], merge_key: str) -> list[Any]:
    """Order the elements of a list that results from a strategic merge patch.

    Elements that are in the patch's list, ``wanted``, follow its order. The others follow that of
    the live object's list, ``live``.
    """
    from_patch: list[Any] = []
    from_server: list[Any] = []
    positions = Positions(wanted, merge_key)
    for element in merged:
        known = positions.of(element_key(element, merge_key)) >= 0
        (from_patch if known else from_server).append(element)
    right = normalize(from_patch, wanted, merge_key)
    left = normalize(from_server, live, merge_key)
    return _interleaved(left, right, live, merge_key)


def _interleaved(left: list[Any], right: list[Any], live: list[Any], merge_key: str) -> list[Any]:
    made: list[Any] = []
    positions = Positions(live, merge_key)
    i = j = 0
    while i < len(left) and j < len(right):
        before = positions.of(element_key(left[i], merge_key))
        after = positions.of(element_key(right[j], merge_key))
        if 0 <= before < after:
            made.append(left[i])
            i += 1
        else:
            made.append(right[j])
            j += 1
    return made + left[i:] + right[j:]
