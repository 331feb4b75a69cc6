"""Copy-on-write edits of JSON trees: unchanged parts are shared and nothing is mutated.

Every function returns its argument itself when there is nothing to do, so a caller can detect
changes by identity, and defaulting an object that is already complete allocates nothing.
"""

from collections.abc import Callable, Iterable, Mapping
from typing import Any

Tree = dict[str, Any]
Edit = Callable[[Tree], Tree]


def filled(tree: Tree, defaults: Mapping[str, Any]) -> Tree:
    """Return a JSON object with the given defaults added for fields that are missing or null."""
    missing = {key: value for key, value in defaults.items() if tree.get(key) is None}
    return {**tree, **missing} if missing else tree


def nonzero(tree: Tree, defaults: Mapping[str, Any]) -> Tree:
    """Return a JSON object with the given defaults set for fields that are missing, zero or empty.

    This is for non-pointer Go fields, in which a zero value cannot be told apart from an unset one.
    """
    missing = {key: value for key, value in defaults.items() if not tree.get(key)}
    return {**tree, **missing} if missing else tree


def replaced(tree: Tree, key: str, value: Any) -> Tree:
    """Return a copy of a JSON object with one field set.

    The original is returned if the field already holds that same Python object.
    """
    if key in tree and tree[key] is value:
        return tree
    return {**tree, key: value}


def dropped(tree: Tree, *keys: str) -> Tree:
    """Return a JSON object without the given fields; the original is not modified."""
    if tree.keys().isdisjoint(keys):
        return tree
    return {key: value for key, value in tree.items() if key not in keys}


def edited(tree: Tree, key: str, edit: Edit) -> Tree:
    """Apply the function ``edit`` to the object under ``key``, if any; return the new tree."""
    child = tree.get(key)
    return replaced(tree, key, edit(child)) if isinstance(child, dict) else tree


def edited_each(tree: Tree, key: str, edit: Edit) -> Tree:
    """Apply the function ``edit`` to each object in the list at ``key``; return the new tree."""
    children = tree.get(key)
    if not isinstance(children, list) or not children:
        return tree
    new = [edit(child) if isinstance(child, dict) else child for child in children]
    if all(after is before for after, before in zip(new, children, strict=True)):
        return tree
    return {**tree, key: new}


def edited_at(tree: Tree, path: Iterable[str], edit: Edit) -> Tree:
    """Return a JSON object with the function ``edit`` applied to the object at a nested field path.

    If the path does not exist, the original is returned.
    """
    first, *rest = path
    if not rest:
        return edited(tree, first, edit)
    return edited(tree, first, lambda child: edited_at(child, rest, edit))


def only(tree: Tree, *keys: str) -> Tree:
    """Return a copy of a JSON object that has only the given fields."""
    return {key: tree[key] for key in keys if key in tree}
