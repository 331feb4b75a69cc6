"""Plain state machines (models), which can be searched exhaustively or run step by step.

A ``Model`` has no network, disks or clients: it lists its own steps. Two-phase commit is built in.
"""

from kube_actors.lab.models.loader import MODELS, find_model
from kube_actors.lab.models.model import Model

__all__ = ["MODELS", "Model", "find_model"]
