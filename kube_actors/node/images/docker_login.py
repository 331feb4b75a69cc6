"""The user's own login to a registry, as ``docker login`` or ``podman login`` has stored it."""

import os
import tomllib
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import orjson

from kube_actors.node.images.catalogue import HUB, HUB_ALIAS, repository_of
from kube_actors.node.images.errors import BadImage
from kube_actors.node.images.logins import logins_in_config
from kube_actors.node.images.user_tools import ToolFailed, tool_output

_HELPER_S = 60.0
"""A helper may ask for a passphrase."""
_TOKEN_USER = "<token>"
_SYSTEM = Path("/etc/containers")
_AUTH_FILES = "containers-auth.json"
"""Stands for the files among Podman's ``credential-helpers``."""


def _config_files() -> Iterator[Path]:
    """Yield Docker's file, and then those of containers-auth.json(5)."""
    home, env = Path(os.path.expanduser("~")), os.environ
    yield Path(env.get("DOCKER_CONFIG") or home / ".docker", "config.json")
    if env.get("REGISTRY_AUTH_FILE"):
        yield Path(env["REGISTRY_AUTH_FILE"])
    if env.get("XDG_RUNTIME_DIR"):
        yield Path(env["XDG_RUNTIME_DIR"], "containers", "auth.json")
    else:
        yield Path(f"/run/containers/{os.getuid()}/auth.json")
    yield Path(env.get("XDG_CONFIG_HOME") or home / ".config", "containers", "auth.json")


def _registries_files() -> list[Path]:
    """List the files of containers-registries.conf(5) and its drop-ins. The last one wins."""
    own = Path(os.path.expanduser("~"), ".config", "containers")
    chosen = os.environ.get("CONTAINERS_REGISTRIES_CONF")
    is_own = not chosen and os.path.exists(own / "registries.conf")
    places = [own] if is_own else [_SYSTEM, own]
    drop_ins = (path for each in places for path in sorted(each.glob("registries.conf.d/*.conf")))
    return [Path(chosen or places[0] / "registries.conf"), *drop_ins]


def _podman_helpers(problems: list[str]) -> list[str]:
    """Return the programs that Podman asks for the login to any registry."""
    names: list[object] = []
    for path in filter(os.path.exists, _registries_files()):
        try:
            found = tomllib.loads(path.read_text("utf-8")).get("credential-helpers", names)
            if not isinstance(found, list):
                raise ValueError("credential-helpers is not a list")
            names = found
        except (OSError, ValueError) as error:
            problems.append(f"the credential helpers in {path} cannot be used: {error}")
    return [f"docker-credential-{name}" for name in names if name != _AUTH_FILES]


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
                # Podman has its own name for Docker Hub.
                is_podmans = server not in helpers and host in helpers
                logins += _ask_helper(f"docker-credential-{helper}", host if is_podmans else server)
        except (OSError, ValueError, AttributeError) as error:
            problems.append(f"the login in {path} cannot be used: {error}")
    for program in _podman_helpers(problems):
        try:
            logins += _ask_helper(program, host)
        except (OSError, ValueError) as error:
            problems.append(f"a credential helper of registries.conf cannot be used: {error}")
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
