"""Strategic merge patch, which merges lists by their merge keys instead of replacing them.

The directives are ``$patch`` (replace, delete), ``$setElementOrder/<list>``,
``$deleteFromPrimitiveList/<list>`` and ``$retainKeys``. Their meaning and the errors follow
apimachinery's ``strategicpatch``, so some errors are a 500.
"""

from collections.abc import Hashable
from typing import Any

from kube_actors.api.causes import go_type, printed, shortened
from kube_actors.api.errors import bad_request, unexpected
from kube_actors.api.kinds import Kind
from kube_actors.api.patches.equality import identity, same, same_type
from kube_actors.api.patches.keyed_lists import (
    Positions,
    check_elements,
    element_key,
    in_order,
    no_merge_key,
    unique,
)
from kube_actors.api.patches.merge_rules import FieldRule, MergeRules, merge_rules

PATCH = "$patch"
RETAIN_KEYS = "$retainKeys"
SET_ORDER = "$setElementOrder/"
DELETE_FROM = "$deleteFromPrimitiveList/"

_BAD_ORDER = "invalid patch format of setElementOrder list"
_BAD_RETAIN = "invalid patch format of retainKeys"
_BAD_PRIMITIVE = "invalid patch format of primitive list"

Json = dict[str, Any]


def _bad_directive(directive: Any, patch: Any) -> Exception:
    where = shortened(printed(patch))
    return unexpected(f"unknown patch type: {printed(directive)} in map: {where}")


def _cleaned(value: Any) -> Any:
    """Strip directives and nulls from a patch value that has no live value to merge with.

    Kubernetes leaves some of them in and drops them when it decodes the result; they have no
    meaning in an object.
    """
    if isinstance(value, dict):
        return {
            key: _cleaned(child)
            for key, child in value.items()
            if not (child is None or _directs(child) or _is_directive(key))
        }
    if isinstance(value, list):
        return [_cleaned(child) for child in value if not _directs(child)]
    return value


def _is_directive(key: str) -> bool:
    return key == RETAIN_KEYS or key.startswith((SET_ORDER, DELETE_FROM))


def _directs(value: Any) -> bool:
    return isinstance(value, dict) and PATCH in value


def _objects(original: Json, patch: Json, rules: MergeRules) -> Json:
    if PATCH in patch:
        directive = patch[PATCH]
        if directive == "replace":
            return {key: value for key, value in patch.items() if key != PATCH}
        if directive == "delete":
            return {}
        raise _bad_directive(directive, patch)
    made = _retained(dict(original), patch)
    done = _ordered_lists(made, patch, rules)
    for key, value in patch.items():
        if key not in done:
            _field(made, key, value, rules)
    return made


def _retained(made: Json, patch: Json) -> Json:
    if RETAIN_KEYS not in patch:
        return made
    keys = patch[RETAIN_KEYS]
    if not isinstance(keys, list):
        raise bad_request(_BAD_RETAIN)
    retained = {key for key in keys if isinstance(key, str)}
    for key, value in patch.items():
        if value is not None and not _is_directive(key) and key not in retained:
            raise bad_request(_BAD_RETAIN)
    return {key: value for key, value in made.items() if key in retained}


def _ordered_lists(made: Json, patch: Json, rules: MergeRules) -> set[str]:
    """Merge every list that has a ``$setElementOrder``; return the patch keys handled."""
    done = {RETAIN_KEYS}
    for key, order in patch.items():
        if not key.startswith(SET_ORDER):
            continue
        name = key.removeprefix(SET_ORDER)
        done.add(key)
        if not isinstance(order, list):
            raise bad_request(_BAD_ORDER)
        found = patch.get(name)
        live = made.get(name)
        for each in (found, live):
            if each is not None and not isinstance(each, list):
                raise unexpected(f"expected a []interface {{}}, but received a {go_type(each)}")
        rule = rules.rule(name)
        _check_order(found or [], order, rule.merge_key)
        if name in patch and found is None:
            continue
        if name not in patch and live is None:
            continue
        done.add(name)
        if live is None:
            merged = _cleaned(found)
        elif name not in patch:
            merged = live
        else:
            assert found is not None
            merged = _list(live, found, rules.inside(name), rule)
        known = _live_order(live or [], found or [], rule.merge_key)
        made[name] = in_order(merged, order, known, rule.merge_key)
    return done


def _field(made: Json, key: str, value: Any, rules: MergeRules) -> None:
    deletes = key.startswith(DELETE_FROM)
    if deletes:
        key = key.removeprefix(DELETE_FROM)
        if not isinstance(value, list):
            raise bad_request(_BAD_PRIMITIVE)
    if value is None:
        made.pop(key, None)
        return
    if key not in made or not same_type(made[key], value):
        if deletes:
            return
        if _directs(value):
            made.pop(key, None)
        else:
            made[key] = _cleaned(value)
        return
    before = made[key]
    rule = rules.rule(key)
    if isinstance(value, dict):
        if rule.strategy == "replace":
            made[key] = value
        else:
            made[key] = _objects(before, value, rules.inside(key))
    elif deletes:
        doomed = Positions(value, "")
        made[key] = [each for each in before if doomed.of(each) < 0]
    elif isinstance(value, list):
        made[key] = _list(before, value, rules.inside(key), rule)
    else:
        made[key] = value


def _list(live: list[Any], patch: list[Any], rules: MergeRules, rule: FieldRule) -> list[Any]:
    if rule.strategy != "merge":
        return patch
    kind = check_elements(live, patch)
    if kind is None:
        return live
    if kind is not dict:
        return in_order(unique(live + patch), patch, live, "")
    if not rule.merge_key:
        raise unexpected("cannot merge lists without merge key for type object")
    live, patch = _special_elements(live, patch, rule.merge_key)
    merged = list(live)
    positions = Positions(merged, rule.merge_key)
    for element in patch:
        index = positions.of(element_key(element, rule.merge_key))
        if index < 0:
            merged.append(_cleaned(element))
            positions.add(merged[-1], len(merged) - 1)
        else:
            merged[index] = _objects(merged[index], element, rules)
            if rule.merge_key not in merged[index]:
                # A null removed the merge key, so rebuild the index: another element may have the
                # same key.
                positions = Positions(merged, rule.merge_key)
    return in_order(merged, patch, live, rule.merge_key)


def _special_elements(
    live: list[Any], patch: list[Any], merge_key: str
) -> tuple[list[Any], list[Any]]:
    """Apply ``$patch: delete`` and ``replace`` elements; return the remaining live and patch."""
    plain: list[Any] = []
    doomed: set[Hashable] = set()
    replaces = False
    for element in patch:
        if PATCH not in element:
            plain.append(element)
            continue
        directive = element[PATCH]
        if directive == "delete":
            if merge_key not in element:
                raise no_merge_key(element, merge_key)
            doomed.add(identity(element[merge_key]))
        elif directive == "replace":
            replaces = True
        elif directive == "merge":
            raise unexpected("merging lists cannot yet be specified in the patch")
        else:
            raise _bad_directive(directive, element)
    if replaces:
        return plain, []
    if doomed:
        live = [
            each
            for each in live
            if merge_key not in each or identity(each[merge_key]) not in doomed
        ]
    return live, plain


def _live_order(live: list[Any], patch: list[Any], merge_key: str) -> list[Any]:
    """Return the live order, with one new element appended for each deleted element.

    As in kube-apiserver, new elements then sort after the existing ones when others are deleted.
    """
    if not merge_key or not patch:
        return live
    kept, plain = _special_elements(live, patch, merge_key)
    room = len(live) - len(kept)
    positions = Positions(kept, merge_key)
    added = [each for each in plain if positions.of(element_key(each, merge_key)) < 0]
    return kept + added[:room] if room > 0 else live


def _check_order(patch: list[Any], order: list[Any], merge_key: str) -> None:
    """Raise unless the patch's elements appear in ``order``, in sequence; deletions are exempt."""
    if not order or not patch:
        return
    place = 0
    for element in patch:
        if merge_key and _directs(element):
            continue
        key = element_key(element, merge_key)
        while place < len(order) and not same(element_key(order[place], merge_key), key):
            place += 1
        if place == len(order):
            raise unexpected(
                f"The order in patch list:\n{shortened(printed(patch))}\n doesn't match "
                f"$setElementOrder list:\n{shortened(printed(order))}\n"
            )
        place += 1


def strategic_merge_patch(doc: Json, patch: Any, kind: Kind | MergeRules) -> Json:
    """Return ``doc`` with ``patch`` merged in by the rules of its kind; ``doc`` is not changed.

    Raises a 400 ``StatusError`` for a malformed patch or a custom kind, 422 where a merge key is
    missing.
    """
    rules = kind if isinstance(kind, MergeRules) else merge_rules(kind)
    if rules is None:
        raise bad_request("strategic merge patch format is not supported")
    if not isinstance(patch, dict):
        raise bad_request("invalid JSON document: a patch must be an object")
    return _objects(doc, patch, rules)
