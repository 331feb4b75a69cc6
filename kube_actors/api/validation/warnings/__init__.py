"""API warnings for accepted writes: mistakes that Kubernetes has always allowed.

Messages are those of ``WarningsOnCreate`` and ``WarningsOnUpdate`` in kube-apiserver's registry.
"""

from kube_actors.api.validation.warnings.objects import warnings_on_write

__all__ = ["warnings_on_write"]
