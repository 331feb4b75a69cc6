"""Lazy import of ``kube_actors.etcd``, which needs an optional extra."""

from types import ModuleType

import click


def load_etcd() -> ModuleType:
    """Import ``kube_actors.etcd``; raises ClickException without the extra."""
    try:
        import kube_actors.etcd
    except ImportError as error:
        raise click.ClickException(str(error)) from None
    return kube_actors.etcd
