"""Whether this machine's kernel gives containers namespaces of their own."""

from concurrent.futures import ThreadPoolExecutor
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

    with ThreadPoolExecutor(1) as pool:  # An async test may be the first to ask.
        return pool.submit(anyio.run, ask).result()
