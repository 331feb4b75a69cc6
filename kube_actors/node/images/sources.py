"""Where a real image comes from: the user's container engine, the store, or its registry."""

import threading
from collections.abc import Sequence
from contextlib import suppress

from attrs import evolve

from kube_actors.node.images.catalogue import repository_of
from kube_actors.node.images.docker_login import own_logins
from kube_actors.node.images.engines import copy_local, find_local
from kube_actors.node.images.errors import BadImage, is_disk_full
from kube_actors.node.images.progress import Meter
from kube_actors.node.images.registry import pull
from kube_actors.node.images.resolution import LocalImage, Named, Step, resolve
from kube_actors.node.images.store import ImageStore


class Fetch:
    """Fetches one image into the store, with the user's engines and logins. Methods block."""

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
        """Messages about engines that failed, or that have the image only for another platform."""
        self._copy_failure = self._uncopied_id = ""

    def _require_engines_image(self) -> None:
        """Raise BadImage if an engine could not export its image, and another one is stored."""
        stored = self._store.lookup(self._name)
        if not (stored and self._copy_failure):
            return
        if self._uncopied_id not in (stored.image_id, *self._store.manifest_digests(self._name)):
            raise BadImage(
                f"{self._copy_failure}; the image from elsewhere is another version, so build or "
                "pull the image again in that engine, or remove it there"
            )

    def without_registry(self, policy: str = "Never") -> str:
        """Bring the store up to date with Docker and Podman. Raises BadImage.

        Returns the image's origin, or "" if there is none or ``policy`` asks for a pull. An image
        that its engine cannot export may come from elsewhere, if that is the same image.
        """
        store, name = self._store, self._name
        local = None if self._copy_failure else find_local(name, self._report)
        while True:
            stored = store.lookup(name)
            step = resolve(stored, local, policy, is_sure=not self.problems)
            if stored is None or step is not Step.FORGET:
                break
            store.amend(stored, None)
        is_loaded = stored and stored.origin.source == "load" and step is Step.KEEP
        if local and local.conflict and not is_loaded:
            raise BadImage(local.conflict)
        if stored and self._may_be_rebuilt(stored, local, step):
            raise BadImage(
                f"the image was copied from Docker or Podman, and may have been rebuilt since: "
                f"{'; '.join(self.problems)}; start that engine"
            )
        if local and step is Step.COPY:
            if self._copy(local):
                return f"copied from {local.engine}"
            if stored and stored.origin.source == "engine":
                store.amend(stored, None)  # This copy is of an earlier build.
            return self.without_registry(policy)
        if stored is None or step is not Step.KEEP:
            return ""
        self._require_engines_image()
        if stored.origin.source == "load":
            self._note_overridden(stored, local)
            return "from `images load`"
        return f"from {local.engine}, unchanged" if local else "from the image store"

    def _may_be_rebuilt(self, stored: Named, local: LocalImage | None, step: Step) -> bool:
        """Check whether a stored image is a copy from an engine that does not answer now.

        If another engine answers with a different image, only a later build replaces the copy.
        """
        if stored.origin.source != "engine" or not self.problems:
            return False
        return not local or (step is Step.COPY and local.changed_s * 1e9 < stored.named_ns)

    def _copy(self, local: LocalImage) -> bool:
        """Copy an engine's image into the store, or record why the copy failed."""
        try:
            copy_local(self._store, self._name, local, self._copying)
        except BadImage as error:
            if self._given_up.is_set() or is_disk_full(str(error)):
                raise  # A pull would fail too.
            self._copy_failure = f"the copy from {local.engine} failed: {error}"
            self._uncopied_id = local.id
            self._report(self._copy_failure)
        return not self._copy_failure

    def _report(self, problem: str) -> None:
        if problem not in self.problems:
            self.problems.append(problem)

    def _copying(self, done: int, total: int) -> None:
        if self._given_up.is_set():
            raise BadImage("copying the image from Docker or Podman was cancelled")
        self._meter(done, total)

    def note_loaded(self) -> None:
        """Record which engine image a loaded image overrides, so that a rebuild is noticed.

        Dates cannot show a rebuild: a later build may have an earlier date.
        """
        if (stored := self._store.lookup(self._name)) and stored.origin.source == "load":
            self._note_overridden(stored, find_local(self._name, self._report))

    def _note_overridden(self, stored: Named, local: LocalImage | None) -> None:
        if local or not self.problems:
            with suppress(BadImage):  # The store may be read-only.
                self._store.amend(
                    stored, evolve(stored.origin, engine_id=local.id if local else "")
                )

    def from_registry(self, logins: Sequence[str] = ()) -> str:
        """Pull the image from its registry, and return a description of where it came from.

        The credentials are ``logins`` and the user's stored registry logins. Raises BadImage.
        """
        store, name = self._store, self._name
        own, problems = own_logins(name)
        before = store.manifest_digests(name)
        try:
            pull(store, name, [*logins, *own], self._given_up, self._meter, is_private=bool(own))
        except BadImage as error:
            raise BadImage("; ".join((str(error), *self.problems, *problems))) from None
        self._require_engines_image()
        host = repository_of(name)[0]
        is_same = before == store.manifest_digests(name)
        return f"from {host}, unchanged" if is_same else f"pulled from {host}"

    def from_anywhere(self, policy: str, logins: Sequence[str] = ()) -> str:
        """Fetch the best image that the pull policy allows, and describe its origin.

        Raises BadImage.
        """
        if origin := self.without_registry(policy):
            return origin
        if policy == "Never":
            text = (
                "the image is not in Docker, Podman or the image store, and "
                "its pull policy is Never"
            )
            raise BadImage("; ".join((text, *self.problems)))
        try:
            return self.from_registry(logins)
        except BadImage as error:
            if self._store.lookup(self._name) is None:
                raise
            self._require_engines_image()
            return f"from the image store, since the pull failed: {error}"
