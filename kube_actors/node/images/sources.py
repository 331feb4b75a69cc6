"""Where a real image comes from: the user's container engine, the store, or its registry."""

import threading
from collections.abc import Sequence
from contextlib import closing

from kube_actors.node.images.catalogue import repository_of
from kube_actors.node.images.docker_login import own_logins
from kube_actors.node.images.engines import copy_local, find_local
from kube_actors.node.images.layers import BadImage
from kube_actors.node.images.registry import pull
from kube_actors.node.images.store import ImageStore, Meter


class Fetch:
    """Brings one image into the store, with the user's engines and logins. It blocks."""

    def __init__(
        self,
        store: ImageStore,
        name: str,
        given_up: threading.Event | None = None,
        meter: Meter = lambda done, total: None,
    ) -> None:
        self._store, self._name, self._meter = store, name, meter
        self._given_up = given_up or threading.Event()
        self.problems: list[str] = []
        """Why an engine or a login could not be used."""

    @property
    def doubt(self) -> str:
        """Why an engine may have a newer image than the one that was found; "" if none may."""
        return "; ".join(self.problems)

    def from_engine(self) -> str:
        """Copy the image from Docker or Podman if it has changed. Returns its origin, or "".

        One that was loaded from a file stays, until the engine's has changed. Raises BadImage.
        """
        store, name = self._store, self._name
        if (local := find_local(name, self.problems.append)) is None:
            return ""
        if local.id in store.manifest_digests(name):
            return f"from {local.engine}, unchanged"
        overridden = store.overridden_id(name)
        is_older = (
            store.named_s(name) > local.changed_s if overridden is None else overridden == local.id
        )
        if self.is_loaded() and is_older:
            return ""
        copy_local(store, name, local, self._copying)
        store.set_private(name, is_private=True)
        return f"copied from {local.engine}"

    def _copying(self, done: int, total: int) -> None:
        if self._given_up.is_set():
            raise BadImage("the copy was cancelled")
        self._meter(done, total)

    def note_loaded(self) -> None:
        """After a load, note the engines' image: a later build may well have an earlier date."""
        local = find_local(self._name, self.problems.append)
        if not self.problems or local:
            self._store.set_overridden_id(self._name, local.id if local else "")

    def is_loaded(self) -> bool:
        """Check whether the stored image was loaded from a file."""
        if (image := self._store.open(self._name)) is None:
            return False
        with closing(image):
            return not image.is_replaceable

    def from_registry(self, logins: Sequence[str] = ()) -> str:
        """Pull it with ``logins`` or the user's own, and return its origin. Raises BadImage."""
        store, name = self._store, self._name
        own, problems = own_logins(name)
        before = store.manifest_digests(name)
        try:
            pull(store, name, [*logins, *own], self._given_up, self._meter)
        except BadImage as error:
            raise BadImage("; ".join((str(error), *self.problems, *problems))) from None
        store.set_private(name, is_private=bool(own))
        host = repository_of(name)[0]
        is_same = before == store.manifest_digests(name)
        return f"from {host}, unchanged" if is_same else f"pulled from {host}"

    def from_anywhere(self, logins: Sequence[str] = (), *, is_moving: bool) -> str:
        """Return the origin of the best image that can be had. Raises BadImage.

        The registry is asked about a stored one only if it was pulled, and its tag ``is_moving``.
        """
        if origin := self.from_engine():
            return origin
        if self.is_loaded():
            return "from `images load`"
        is_stored = bool(self._store.manifest_digests(self._name))
        if is_stored and not is_moving:
            return "from the image store"
        try:
            return self.from_registry(logins)
        except BadImage as error:
            if not is_stored:
                raise
            return f"from the image store, although it may be outdated: {error}"
