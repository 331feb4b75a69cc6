"""Faults of a simulated store. It has the generator and the injector."""

from kube_actors.selftest.store.faults.budget import spares
from kube_actors.selftest.store.faults.generator import (
    DISKS,
    MEMBERSHIP,
    NETWORK,
    OPERATIONS,
    PATTERNS,
    PROCESS,
    draw_schedule,
)
from kube_actors.selftest.store.faults.injection import CLIENTS, StoreInjector

__all__ = [
    "CLIENTS",
    "StoreInjector",
    "DISKS",
    "MEMBERSHIP",
    "NETWORK",
    "OPERATIONS",
    "PROCESS",
    "PATTERNS",
    "draw_schedule",
    "spares",
]
