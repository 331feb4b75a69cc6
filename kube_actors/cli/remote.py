"""The CLI's HTTP client for the running cluster that the kubeconfig and context select."""

import http.client
import json
import os
import subprocess
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from typing import Any

import click

from kube_actors.cli.connection import send_request
from kube_actors.cli.default_directory import DEFAULT_DIRECTORY, Kubeconfig
from kube_actors.client.kubeconfig import (
    BadKubeconfig,
    ClientConfig,
    Credentials,
    MissingKubeconfig,
    load_config,
    without_password,
)

TIMEOUT_S = 10.0
STORE_TIMEOUT_S = 60.0
"""For store commands and resets, whose own timeouts must end first, because they name the cause."""
_ERROR_BYTES_MAX = 1 << 16


class CannotReach(click.ClickException):
    """The cluster cannot be reached; exit code 3."""

    exit_code = 3


def request_json(
    kubeconfig: Kubeconfig, what: str, body: dict[str, Any] | None = None
) -> dict[str, Any]:
    """Send a request to the debug API, or to the Kubernetes API if ``what`` starts with "/".

    Raises CannotReach or ClickException with a one-line message.
    """
    with _answered(kubeconfig, what, body) as response:
        try:
            answer = json.loads(response.read())
        except (OSError, http.client.HTTPException, ValueError) as error:
            raise CannotReach(f"the response was truncated ({error})") from None
    if not isinstance(answer, dict):
        raise CannotReach("the response is not a JSON object")
    return answer


def download(kubeconfig: Kubeconfig, what: str) -> Iterator[bytes]:
    """Yield a debug API response in blocks; raises like ``request_json``."""
    with _answered(kubeconfig, what, {}) as response:
        try:
            while block := response.read(1 << 16):
                yield block
        except (OSError, http.client.HTTPException) as error:
            raise CannotReach(f"the response was truncated ({error!r})") from None
        if response.length:
            raise CannotReach(f"the response was truncated ({response.length} bytes are missing)")


def _authenticate(kubeconfig: Kubeconfig) -> tuple[ClientConfig, Credentials]:
    if kubeconfig.loaded is None:
        default = DEFAULT_DIRECTORY / "kubeconfig"
        config = load_config(kubeconfig.path, kubeconfig.context, default=default, in_cluster=False)
        # A command that goes on, like `top`, must not follow `kubectl config use-context`.
        kubeconfig.context = config.context
        kubeconfig.loaded = config, Credentials(config)
    config, credentials = kubeconfig.loaded
    if plugin := credentials.plugin_due(time.time()):
        try:
            done = subprocess.run(
                plugin.argv,
                stdin=None if plugin.interactive else subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                env={**os.environ, **plugin.env},
                check=False,
            )
        except (OSError, ValueError) as error:
            raise plugin.start_error(error) from None
        credentials.accept(plugin, done.returncode, done.stdout)
    return config, credentials


@contextmanager
def _answered(
    kubeconfig: Kubeconfig, what: str, body: dict[str, Any] | None
) -> Iterator[http.client.HTTPResponse]:
    try:
        config, credentials = _authenticate(kubeconfig)
        headers = [("user-agent", "kube-actors"), *credentials.headers()]
    except MissingKubeconfig as error:
        advice = "start `kube-actors up` first, or give --kubeconfig"
        if what.startswith("store/"):
            advice += "; for the store of `store serve`, use etcdctl"
        raise CannotReach(f"{error}: {advice}") from None
    except BadKubeconfig as error:
        raise CannotReach(str(error)) from None
    path = what if what.startswith("/") else f"/debug/kube-actors/{what}"
    payload = None if body is None else json.dumps(body).encode()
    timeout_s = STORE_TIMEOUT_S if what.startswith(("store/", "keep", "reset")) else TIMEOUT_S
    with ExitStack() as cleanup:
        try:
            response = cleanup.enter_context(
                send_request(config, credentials.tls, cleanup, path, headers, payload, timeout_s)
            )
            failure = None if response.status == 200 else response.read(_ERROR_BYTES_MAX)
        except (OSError, http.client.HTTPException, ValueError) as error:
            # An `up` that was started again has written new keys.
            kubeconfig.loaded = None
            route = f" through {without_password(config.proxy)}" if config.proxy else ""
            raise CannotReach(
                f"{config.server} does not answer{route} ({error}): is `kube-actors up` "
                "running? If the cluster has several masters, try another master's "
                "kubeconfig"
            ) from None
        if response.status == 401:
            kubeconfig.loaded = None
        if failure is not None:
            raise _rejection(config, response.status, failure)
        yield response


def _rejection(config: ClientConfig, status: int, body: bytes) -> click.ClickException:
    fields: dict[str, Any] = {}
    with suppress(TypeError, ValueError):
        fields = dict(json.loads(body))
    if status == 400:
        return click.UsageError(str(fields.get("error", "refused")))
    message = str(fields.get("message", f"HTTP {status}"))
    if status in (401, 403, 404):
        message += f" (context {config.context!r}, {config.server})"
    if status == 404:
        message += ": is this a cluster of `kube-actors up`?"
    return CannotReach(message)
