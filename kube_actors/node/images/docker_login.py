"""The user's own login to a registry, as ``docker login`` or ``podman login`` has stored it."""

import os
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import orjson

from kube_actors.node.images.catalogue import HUB, HUB_ALIAS, repository_of
from kube_actors.node.images.layers import BadImage
from kube_actors.node.images.logins import logins_in_config
from kube_actors.node.images.user_tools import ToolFailed, tool_output

_HELPER_S = 60.0
"""A helper may ask for a passphrase."""
_TOKEN_USER = "<token>"


def _config_files() -> Iterator[Path]:
    """Yield Docker's file, and then those of containers-auth.json(5)."""
    home, env = Path(os.path.expanduser("~")), os.environ
    yield Path(env.get("DOCKER_CONFIG") or home / ".docker", "config.json")
    if env.get("REGISTRY_AUTH_FILE"):
        yield Path(env["REGISTRY_AUTH_FILE"])
    if env.get("XDG_RUNTIME_DIR"):
        yield Path(env["XDG_RUNTIME_DIR"], "containers", "auth.json")
    yield Path(env.get("XDG_CONFIG_HOME") or home / ".config", "containers", "auth.json")


def own_logins(image: str) -> tuple[list[str], list[str]]:
    """Return the user's logins for an image, as ``user:password``, and why others are unusable."""
    host = repository_of(image)[0]
    server = f"https://{HUB_ALIAS}/v1/" if host == HUB else host
    logins, problems = list[str](), list[str]()
    for path in filter(os.path.exists, _config_files()):
        try:
            config = orjson.loads(path.read_bytes().strip() or b"{}")
            helpers = config.get("credHelpers") or {}
            helper = helpers.get(server) or helpers.get(host) or config.get("credsStore")
            logins += logins_in_config(image, config)
            if helper:
                logins += _ask_helper(f"docker-credential-{helper}", server)
        except (OSError, ValueError, AttributeError) as error:
            problems.append(f"the login in {path} cannot be used: {error}")
    return list(dict.fromkeys(logins)), problems


def _ask_helper(program: str, server: str) -> list[str]:
    """Follow the protocol of docker-credential-helpers. Raises BadImage."""
    if "/" in program:
        raise BadImage(f"{program!r} is no name of a credential helper")
    try:
        output = tool_output([program, "get"], _HELPER_S, stdin=server.encode())
    except ToolFailed as error:
        if "credentials not found" in str(error):
            return []
        raise
    with suppress(ValueError, LookupError, TypeError):
        answer = orjson.loads(output)
        user, secret = answer["Username"], answer["Secret"]
        return [f"{'' if user == _TOKEN_USER else user}:{secret}"] * bool(secret)
    raise BadImage(f"{program} did not answer with Username and Secret")
