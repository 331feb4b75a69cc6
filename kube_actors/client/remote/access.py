"""Supplies a kubeconfig's credentials to the async HTTP client.

If they come from an exec plugin, concurrent requests share one run of it.
"""

import os
import subprocess
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import anyio

from kube_actors.actor import Clock
from kube_actors.client.kubeconfig import ClientConfig, Credentials, load_config
from kube_actors.host import ReportingCommand


class Access:
    """The API server URL and user credentials of one kubeconfig context.

    The constructor raises BadKubeconfig if the credentials cannot be loaded.
    """

    def __init__(self, config: ClientConfig) -> None:
        self.config, self.server = config, config.server
        self.credentials = Credentials(config)
        self._running = anyio.Lock()

    async def headers(self) -> list[tuple[str, str]]:
        """Return the headers that authenticate a request now. Raises BadKubeconfig."""
        async with self._running:
            # Anew each time: the loop's clock stands still while a laptop sleeps.
            if plugin := self.credentials.plugin_due(Clock.of_machine().now()):
                # A shell drops variables with unusual names, and would hide it from a kill.
                command = ReportingCommand(plugin.argv, always=False)
                try:
                    # Its prompts and messages, such as where to log in, are for the terminal.
                    async with await anyio.open_process(
                        command.argv,
                        stdin=None if plugin.interactive else subprocess.DEVNULL,
                        stderr=None,
                        env={**os.environ, **plugin.env},
                    ) as process:
                        assert process.stdout is not None
                        output = b"".join([piece async for piece in process.stdout])
                except (OSError, ValueError) as error:
                    raise plugin.start_error(error) from None
                self.credentials.accept(plugin, *command.result(await process.wait(), output))
        return self.credentials.headers()


def find_access(path: str | Path | Mapping[str, Any] | None = None, context: str = "") -> Access:
    """Load a kubeconfig and return a context's server and credentials. Raises BadKubeconfig."""
    return Access(load_config(path, context))
