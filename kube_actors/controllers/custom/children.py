"""Plans the writes to an object's children, leaving alone those of other owners and controllers."""

from collections.abc import Iterable, Sequence

from kube_actors.api import Kind, Object
from kube_actors.client import APPLY_MANAGER, Client
from kube_actors.controllers import loop
from kube_actors.controllers.custom.context import OWNER_INDEX, Cached, cached
from kube_actors.controllers.custom.writes import (
    applied_by_another,
    apply_children,
    delete_child,
    guarded,
    has_other_owner,
)


class Children:
    """Turns ``Result.children`` into effects, for one controller.

    ``manager`` is its field manager, and ``namespace`` the only one that it caches, if any.
    """

    def __init__(
        self, client: Client, kinds: Sequence[Kind], manager: str, namespace: str | None
    ) -> None:
        self._client = client
        self._kinds = kinds
        self._manager = manager
        self._namespace = namespace
        # By child UID: the keys that want another owner's child, and other controllers' children.
        self._wanted_by: dict[str, dict[str, None]] = {}
        self._foreign: set[str] = set()

    def changed(self, old: Cached | None, new: Cached | None) -> Iterable[str]:
        """Return the keys that wanted an object, if it was deleted or its owner changed."""
        if old is None or (new and (old.uid, old.owner_uid) == (new.uid, new.owner_uid)):
            return ()
        self._foreign.discard(old.uid)
        return self._wanted_by.pop(old.uid, ())

    def of(self, view: loop.View, owner_uid: str) -> list[tuple[Kind, Cached]]:
        """Return the cached objects that an owner controls, with their kinds."""
        return [
            (kind, child)
            for kind in self._kinds
            for child in view.indexed(kind.qualified, OWNER_INDEX, owner_uid)
        ]

    async def plan(self, view: loop.View, owner: Object, children: object) -> list[loop.Effect]:
        """Return the effects that make ``children`` the controller's only children of ``owner``."""
        about = loop.reference_to(owner)
        effects: list[loop.Effect] = []
        kept, taken = set(), []
        for kind, apply in apply_children(owner, children, self._kinds, self._manager):
            if (kind, apply.namespace, apply.name) in kept:
                raise ValueError(f"Result.children has the {kind.kind} {apply.name!r} twice")
            kept.add((kind, apply.namespace, apply.name))
            child = view.get(kind.qualified, apply.namespace, apply.name)
            if self._namespace and apply.namespace not in ("", self._namespace):
                found = await self._read(kind, apply.namespace, apply.name)
                child = cached(found) if found else None
            if child and (obstacle := await self._obstacle(kind, child, owner)):
                key = loop.key_of(about.namespace, about.name)
                self._wanted_by.setdefault(child.uid, {})[key] = None
                taken.append(f"{kind.kind} {child.name} {obstacle}")
            else:
                effects.append(guarded(apply, child, about.uid))
        if taken:
            message = "; ".join(taken) + ": give each owner's children names of their own"
            warning = loop.Emit(about, "AlreadyOwned", message, "Warning")
            return [warning, *effects, loop.Fail("AlreadyOwned", message)]
        for kind, child in self.of(view, about.uid):
            unwanted = not child.deleting and (kind, child.namespace, child.name) not in kept
            if unwanted and await self._may_delete(kind, child):
                effects.append(delete_child(owner, kind, child))
        return effects

    async def _obstacle(self, kind: Kind, child: Cached, owner: Object) -> str:
        """Say why an existing object cannot become a child of ``owner``; "" if it can."""
        if has_other_owner(child, owner):
            return f"is already controlled by {child.owner_kind} {child.owner_name}"
        if child.owner_uid:
            return ""
        # An adopted object is deleted with its owner, so only the controller's own orphans are.
        found = await self._read(kind, child.namespace, child.name)
        managers = (found or {}).get("metadata", {}).get("managedFields", ())
        appliers = {entry["manager"] for entry in managers if entry["operation"] == "Apply"}
        if found is None or self._manager in appliers:
            return ""
        return "exists, and this controller did not create it"

    async def _may_delete(self, kind: Kind, child: Cached) -> bool:
        if child.uid in self._foreign:
            return False
        # The cache has no managedFields, and may not show a change of owner yet.
        found = await self._read(kind, child.namespace, child.name)
        if found is None or cached(found).owner_uid != child.owner_uid:
            return False
        if applied_by_another(found, (self._manager, APPLY_MANAGER)):
            self._foreign.add(child.uid)
        return child.uid not in self._foreign

    async def _read(self, kind: Kind, namespace: str, name: str) -> Object | None:
        # A controller's role must allow list, but need not allow get.
        selector = f"metadata.name={name}"
        found = await self._client.items(kind, namespace or None, field_selector=selector)
        return found[0] if found else None
