"""Clusters as pytest fixtures, for tests of operators, controllers and tools.

Installing kube-actors provides the ``cluster`` fixture, a running cluster reset between tests::

    def test_my_tool(cluster, kubeconfig):
        cluster.apply("manifests/")
        subprocess.run(["kubectl", "get", "pods"], check=True)

It is a ``BlockingCluster``, which ordinary programs can use too. To simulate, use ``world``::

    def test_operator_survives(world):
        world.run(operator, expect=every_namespace_has_its_badge)

``operator(client)`` and the others are async functions that take a ``Client``. Each seed runs in
its own cluster with its own faults. The first failing seed is shrunk and reported, along with
the command that runs it again. See ``World``.
"""

from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from kube_actors.testing.blocking import BlockingCluster
    from kube_actors.testing.world import World, WorldBroken, WorldSettings

__all__ = ["BlockingCluster", "World", "WorldBroken", "WorldSettings"]


def _load(name: str) -> Any:
    # pytest imports the plugin in every run; import the simulator only on demand.
    if name == "BlockingCluster":
        from kube_actors.testing import blocking

        return blocking.BlockingCluster
    if name in __all__:
        from kube_actors.testing import world

        return getattr(world, name)
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")


def __dir__() -> list[str]:
    return sorted({*globals(), *__all__})


if not TYPE_CHECKING:  # Otherwise a type checker would accept any name.
    __getattr__ = _load
