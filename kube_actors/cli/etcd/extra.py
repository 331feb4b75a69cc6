"""Lazy import of ``kube_actors.etcd``, which needs an optional extra."""

from types import ModuleType

from kube_actors.cli.errors import as_failure


def load_etcd() -> ModuleType:
    """Import ``kube_actors.etcd``; raises ClickException without the extra."""
    with as_failure(ImportError):
        import kube_actors.etcd
    return kube_actors.etcd
