"""A kubeconfig's ``exec``: a program says who we are, as those of the clouds do.

It is run again when what it said has expired or was refused. Source: "client-go credential
plugins" in Kubernetes' documentation.
"""

import math
import os
import subprocess
from collections.abc import Callable, Mapping
from datetime import datetime
from pathlib import Path
from typing import Any

import anyio
import orjson

from kube_actors.actor import Clock


class Plugin:
    """``present`` is given a key with its certificate, if that is what the program brings."""

    def __init__(
        self,
        said: Mapping[str, Any],
        cluster: Mapping[str, Any],
        directory: Path,
        present: Callable[[bytes], None],
    ) -> None:
        command = said["command"]
        self._argv = [str(directory.absolute() / command) if os.sep in command else command]
        self._argv += said.get("args") or ()
        self._hint = " ".join(str(said.get("installHint") or "").split())
        self._asks = said.get("interactiveMode") != "Never" and os.isatty(0)
        spec = {"interactive": self._asks}
        spec |= {"cluster": cluster} if said.get("provideClusterInfo") else {}
        info = {"apiVersion": said["apiVersion"], "kind": "ExecCredential", "spec": spec}
        self._env = {each["name"]: each["value"] for each in said.get("env") or ()}
        self._env["KUBERNETES_EXEC_INFO"] = orjson.dumps(info).decode()
        self._present, self._running = present, anyio.Lock()
        self._token, self._until_s = "", -math.inf

    async def token(self) -> str:
        """Return one that is good now, "" beside a certificate. Raises ValueError."""
        async with self._running:
            # Anew each time: the loop's clock stands still while a laptop sleeps.
            if Clock.of_machine().now() >= self._until_s:
                self._take(await self._run())
            return self._token

    def refused(self, token: str) -> None:
        """Forget it, unless another has come meanwhile."""
        if token == self._token:
            self._until_s = -math.inf

    async def _run(self) -> bytes:
        try:
            # What it tells or asks a person, as where to log in, is for the terminal.
            async with await anyio.open_process(
                self._argv,
                stdin=None if self._asks else subprocess.DEVNULL,
                stderr=None,
                env=os.environ | self._env,
            ) as process:
                assert process.stdout is not None
                output = b"".join([piece async for piece in process.stdout])
        except OSError as error:
            raise ValueError(f"exec {self._argv[0]}: {error.strerror}. {self._hint}") from None
        if process.returncode:
            raise ValueError(f"exec {self._argv[0]} has ended with {process.returncode}")
        return output

    def _take(self, output: bytes) -> None:
        try:
            status = orjson.loads(output)["status"]
            end = status.get("expirationTimestamp")
            until_s = datetime.fromisoformat(end).timestamp() if end else math.inf
            if key := status.get("clientKeyData"):
                self._present(f"{key}\n{status['clientCertificateData']}".encode())
            self._token = (status.get("token") or "") if key else status["token"]
        except (AttributeError, LookupError, OSError, TypeError, ValueError):
            # The error might quote a credential.
            raise ValueError(f"exec {self._argv[0]} has printed no ExecCredential") from None
        self._until_s = until_s
