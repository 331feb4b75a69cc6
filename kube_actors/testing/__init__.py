"""Clusters as pytest fixtures, for tests of operators, controllers and tools.

Installing kube-actors provides the ``cluster`` fixture, a running cluster reset between tests::

    def test_my_tool(cluster, kubeconfig):
        cluster.apply("manifests/")
        subprocess.run(["kubectl", "get", "pods"], check=True)

It is a ``BlockingCluster``, which ordinary programs can use too. The fixture ``kube_actors_test``
searches for an operator's bugs, and the marker ``virtual_time`` runs an async test on virtual time.
"""

from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from kube_actors.testing.blocking import BlockingCluster

__all__ = ["BlockingCluster"]


def _load(name: str) -> Any:
    # pytest imports the plugin in every run; import the cluster only on demand.
    if name == "BlockingCluster":
        from kube_actors.testing import blocking

        return blocking.BlockingCluster
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")


def __dir__() -> list[str]:
    return sorted({*globals(), *__all__})


if not TYPE_CHECKING:  # Otherwise a type checker would accept any name.
    __getattr__ = _load
