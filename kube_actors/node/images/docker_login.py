"""The user's own login to a registry, as ``docker login`` or ``podman login`` has stored it."""

import os
import tomllib
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path

import orjson

from kube_actors.host import as_namespace_root
from kube_actors.node.images.catalogue import HUB, HUB_ALIAS, repository_of
from kube_actors.node.images.errors import BadImage
from kube_actors.node.images.logins import logins_in_config
from kube_actors.node.images.user_tools import ToolFailed, tool_output

_HELPER_S = 60.0
"""The timeout is long because a credential helper may ask the user for a passphrase."""
_TOKEN_USER = "<token>"
_SYSTEM = Path("/etc/containers")
_PODMAN_TEMPORARY = ("podman-run", "storage-run", "containers-user")
"""The prefixes, before the UID, of the runtime directory that Podman versions create in /tmp."""
_LEGACY_FILE = ".dockercfg"
"""A legacy file that Podman still reads. It holds only the ``auths`` part of a config.json."""
_AUTH_FILES = "containers-auth.json"
"""The entry in Podman's ``credential-helpers`` that means the auth files, not a helper program."""


def _podman_runtime_directories(home: Path) -> Iterator[Path]:
    """Yield the directories in which ``podman login`` may have written ``containers/auth.json``."""
    if chosen := os.environ.get("XDG_RUNTIME_DIR"):
        yield Path(chosen)
        return
    root = as_namespace_root()  # A command that runs images is root in a user namespace.
    uid, temporary = root.uid if root else os.getuid(), Path(os.environ.get("TMPDIR") or "/tmp")
    names = (f"{prefix}-{uid}" for prefix in _PODMAN_TEMPORARY)
    for directory in (Path(f"/run/user/{uid}"), *map(temporary.joinpath, names), home / "rundir"):
        with suppress(OSError):
            # Anybody can create these names in /tmp.
            if directory.lstat().st_uid == os.geteuid():
                yield directory


def _config_files() -> Iterator[Path]:
    """Yield Docker's config.json, and then Podman's auth files (see containers-auth.json(5))."""
    home, env = Path(os.path.expanduser("~")), os.environ
    yield Path(env.get("DOCKER_CONFIG") or home / ".docker", "config.json")
    if env.get("REGISTRY_AUTH_FILE"):
        yield Path(env["REGISTRY_AUTH_FILE"])
    for directory in _podman_runtime_directories(home):
        yield directory / "containers" / "auth.json"
    if not env.get("XDG_RUNTIME_DIR"):
        yield Path(f"/run/containers/{os.getuid()}/auth.json")
    yield Path(env.get("XDG_CONFIG_HOME") or home / ".config", "containers", "auth.json")
    yield home / _LEGACY_FILE


def _configs() -> Iterator[tuple[str, Callable[[], bytes]]]:
    """Yield the name of each source of logins, and a function that reads its JSON."""
    # Docker prefers this variable to its configuration file.
    if text := os.environ.get("DOCKER_AUTH_CONFIG"):
        yield "$DOCKER_AUTH_CONFIG", text.encode
    for path in filter(os.path.exists, _config_files()):
        yield str(path), path.read_bytes


def _registries_files() -> list[Path]:
    """List the files of containers-registries.conf(5) and its drop-ins. The last file wins."""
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
    """Return the user's logins for an image (``user:password``), and why any were skipped."""
    host = repository_of(image)[0]
    server = f"https://{HUB_ALIAS}/v1/" if host == HUB else host
    logins, problems = list[str](), list[str]()
    for place, read in _configs():
        try:
            config = orjson.loads(read().strip() or b"{}")
            if not isinstance(config, dict):
                raise ValueError('expected a JSON object such as {"auths": {…}}')
            if os.path.basename(place) == _LEGACY_FILE and "auths" not in config:
                config = {"auths": config}
            helpers = config.get("credHelpers") or {}
            helper = helpers.get(server) or helpers.get(host) or config.get("credsStore")
            logins += logins_in_config(image, config)
            if helper:
                # Podman has its own name for Docker Hub.
                is_podmans = server not in helpers and host in helpers
                logins += _ask_helper(f"docker-credential-{helper}", host if is_podmans else server)
        except orjson.JSONDecodeError as error:
            problems.append(f"{place} is not valid JSON, so its logins are not used: {error}")
        except AttributeError:
            problems.append(f"auths and credHelpers in {place} must be JSON objects")
        except (OSError, ValueError) as error:
            problems.append(f"the logins in {place} cannot be used: {error}")
    for program in _podman_helpers(problems):
        try:
            logins += _ask_helper(program, host)
        except (OSError, ValueError) as error:
            problems.append(f"a credential helper of registries.conf cannot be used: {error}")
    return list(dict.fromkeys(logins)), problems


def _ask_helper(program: str, server: str) -> list[str]:
    """Get a login from a helper, by the docker-credential-helpers protocol. Raises BadImage."""
    if "/" in program:
        raise BadImage(f"the credential helper {program!r} must be a name without a slash")
    try:
        output = tool_output([program, "get"], _HELPER_S, stdin=server.encode())
    except ToolFailed as error:
        if "credentials not found" in str(error):
            return []
        raise
    with suppress(ValueError, LookupError, TypeError):
        answer = orjson.loads(output)
        user, secret = answer["Username"], answer["Secret"]
        return [f"{'' if user == _TOKEN_USER else user}:{secret}"] if secret else []
    raise BadImage(f"`{program} get` did not print Username and Secret as JSON; log in again")
