"""The address of an etcd endpoint, and the rules for who may connect to it."""

from pathlib import Path
from typing import Any

import anyio
from attrs import evolve

from kube_actors._base.frozen import frozen
from kube_actors.actor.tcp import is_loopback, listen_tcp
from kube_actors.api import with_port
from kube_actors.cluster.config.validators import InvalidConfig

INSECURE = "--etcd-insecure-admit-every-local-process"
PORT_MAX = 65535


class CannotListen(OSError):
    """An etcd endpoint cannot be opened; the message says which and why."""


@frozen
class EtcdListen:
    """Where to serve the etcd API: a host and port, or the ``path`` of a Unix socket.

    This is the first member's address; those of the others are derived from it. ``subjects`` lists
    the common names accepted in certificates from the cluster's own CA. ``advertised`` replaces
    ``host`` in the URL. ``option`` names the setting in error messages.
    """

    host: str = ""
    port: int = 0
    secure: bool = False
    path: str = ""
    subjects: tuple[str, ...] = ()
    advertised: str = ""
    option: str = "--etcd-listen"

    @classmethod
    def parse(
        cls,
        text: str,
        subjects: tuple[str, ...],
        *,
        insecure: bool,
        option: str = "--etcd-listen",
        opt_in: str = INSECURE,
    ) -> "EtcdListen":
        """Parse an address; raises InvalidConfig.

        Plain TCP requires ``insecure``; ``opt_in`` names that option in the error message.
        """
        malformed = InvalidConfig(f"{option} takes https://HOST:PORT or unix:PATH, not {text!r}")
        if subjects and not text.startswith("https://"):
            raise InvalidConfig("--etcd-allow-subject names certificates: use https://HOST:PORT")
        if text.startswith("unix:"):
            # etcdctl takes unix:///an/absolute/path.
            path = text.removeprefix("unix:").removeprefix("//")
            if not path:
                raise malformed
            return cls(path=str(Path(path).absolute()), option=option)
        scheme, separator, rest = text.rpartition("://")
        host, colon, port = rest.rpartition(":")
        good = colon and host and port.isdecimal() and len(port) < 10 and int(port) <= PORT_MAX
        if not good or (separator and scheme not in ("http", "https")):
            raise malformed
        if scheme != "https" and not is_loopback(host):
            raise InvalidConfig(
                f"{option} without TLS is for this machine only: use https://{rest}"
            )
        if scheme != "https" and not insecure:
            raise InvalidConfig(
                f"{option} {text} would let every process of this machine, pods too, read and "
                f"write everything: use unix:PATH or https://{rest}, or pass {opt_in}"
            )
        return cls(host.strip("[]"), int(port), scheme == "https", subjects=subjects, option=option)

    def of_member(self, number: int) -> "EtcdListen":
        """Derive the listen address of member ``number`` from this one, which is member 1's.

        Members get consecutive ports, or a socket path with a numeric suffix. Raises InvalidConfig.
        """
        if number == 1:
            return self
        if self.path:
            return evolve(self, path=f"{self.path}.{number}")
        if self.port + number - 1 > PORT_MAX:
            raise InvalidConfig(
                f"{self.option}: each member is served at its own port, from {self.port} on, and "
                f"there is none after {PORT_MAX}: choose a lower one"
            )
        return evolve(self, port=self.port and self.port + number - 1)

    @property
    def url(self) -> str:
        """The endpoint's URL, as shown to the user and as passed to ``etcdctl --endpoints``."""
        if self.path:
            return f"unix://{self.path}"
        place = with_port(self.advertised or self.host, self.port)
        return f"{'https' if self.secure else 'http'}://{place}"

    async def open(self) -> tuple[Any, "EtcdListen"]:
        """Open the listening socket, and return it together with this address and its actual port.

        Raises CannotListen.
        """
        from kube_actors.etcd import listen_privately

        try:
            if self.path:
                return await listen_privately(Path(self.path)), self
            listener = await listen_tcp(self.host, self.port)
        except (OSError, UnicodeError) as error:
            why = getattr(error, "strerror", None) or error
            raise CannotListen(
                f"cannot serve etcd at {self.url}: {why}: choose another {self.option}"
            ) from None
        port = listener.extra(anyio.abc.SocketAttribute.local_port)
        return listener, evolve(self, port=port)

    def remove(self) -> None:
        """Delete the Unix socket file, if there is one. Call this after closing the listener."""
        if self.path:
            Path(self.path).unlink(missing_ok=True)
