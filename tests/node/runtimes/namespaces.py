"""Whether this machine's kernel gives containers namespaces of their own."""

from functools import cache

import anyio

from kube_actors.node.runtimes.process.sandbox.launching import Launcher


@cache
def namespaces_refused() -> str:
    """Say why not, "" if it does."""

    async def ask() -> str:
        launcher = Launcher()
        try:
            refused = await launcher.open()
        finally:
            launcher.close()
        return refused and f"the kernel gives containers no namespaces: {refused}"

    return anyio.run(ask)
