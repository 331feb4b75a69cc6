"""The scheduler's informers for claims, volumes, storage classes and CSI objects."""

from collections.abc import Callable
from typing import Any

from kube_actors.api.storage import (
    Claim,
    StorageClass,
    Volume,
    project_claim,
    project_class,
    project_volume,
)
from kube_actors.client import Client, Informer
from kube_actors.scheduler.cache.storage import (
    Capacity,
    Storage,
    project_capacity,
    project_driver,
    project_limits,
)


class StorageViews:
    """The informers that keep the scheduler's cache of storage objects, ``storage``, up to date.

    When a change concerns one PVC, the callback ``changed_claim`` gets its namespace and name. Any
    other change calls ``changed``.
    """

    def __init__(
        self,
        client: Client,
        storage: Storage,
        changed: Callable[[], None],
        changed_claim: Callable[[str, str], None],
    ) -> None:
        self._storage = storage
        self._changed = changed
        self._changed_claim = changed_claim
        claims = Informer(client, "persistentvolumeclaims", project=project_claim)
        volumes = Informer(client, "persistentvolumes", project=project_volume)
        classes = Informer(client, "storageclasses", project=project_class)
        limits = Informer(client, "csinodes", project=project_limits)
        drivers = Informer(client, "csidrivers", project=project_driver)
        capacities = Informer(client, "csistoragecapacities", project=project_capacity)
        drivers.subscribe(self._on_driver)
        capacities.subscribe(self._on_capacity)
        claims.subscribe(self._on_claim)
        volumes.subscribe(self._on_volume)
        classes.subscribe(self._on_class)
        limits.subscribe(self._on_limits)
        self.views: list[Informer[Any]] = [classes, volumes, claims, limits, drivers, capacities]

    def _on_claim(self, old: Claim | None, new: Claim | None) -> None:
        claim = new or old
        assert claim is not None
        key = (claim.namespace, claim.name)
        if new is None:
            del self._storage.claims[key]
        else:
            self._storage.claims[key] = new
        self._changed_claim(*key)

    def _on_volume(self, old: Volume | None, new: Volume | None) -> None:
        volume = new or old
        assert volume is not None
        kept = volume.claimed if old is None or old.claimed == volume.claimed else None
        self._storage.set_volume(volume.name, new)
        if kept:
            self._changed_claim(*kept[:2])
        else:
            self._changed()

    def _on_class(self, old: StorageClass | None, new: StorageClass | None) -> None:
        if new is None:
            assert old is not None
            del self._storage.classes[old.name]
        else:
            self._storage.classes[new.name] = new
        self._changed()

    def _on_limits(
        self, old: tuple[str, dict[str, int]] | None, new: tuple[str, dict[str, int]] | None
    ) -> None:
        if new is None:
            assert old is not None
            del self._storage.limits[old[0]]
        else:
            self._storage.limits[new[0]] = new[1]
        self._changed()

    def _on_driver(self, old: tuple[str, bool] | None, new: tuple[str, bool] | None) -> None:
        if old is not None:
            self._storage.capacity_drivers.discard(old[0])
        if new is not None and new[1]:
            self._storage.capacity_drivers.add(new[0])
        self._changed()

    def _on_capacity(self, old: Capacity | None, new: Capacity | None) -> None:
        self._storage.set_capacity(old, new)
        self._changed()
