"""A Unix socket that only its owner can connect to, from the moment it exists."""

import errno
import os
import socket
import stat
from pathlib import Path

from anyio.abc import SocketListener

SOCKET_MODE = 0o600
BACKLOG = 128


async def listen_privately(path: Path) -> SocketListener:
    """Listen on a Unix socket at ``path`` that only this user can use; replace a stale socket.

    Raises OSError if another process listens there, or if the path exists and is not a socket.
    """
    return await SocketListener.from_socket(_bound(path))


def _bound(path: Path) -> socket.socket:
    _make_room(path)
    listener = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
    try:
        # On Linux the file inherits the unbound socket's mode, so others can never connect.
        os.fchmod(listener.fileno(), SOCKET_MODE)
        listener.bind(str(path))
        path.chmod(SOCKET_MODE)
        listener.listen(BACKLOG)
        listener.setblocking(False)
    except OSError:
        listener.close()
        raise
    return listener


def _make_room(path: Path) -> None:
    try:
        mode = path.lstat().st_mode
    except FileNotFoundError:
        return
    if not stat.S_ISSOCK(mode):
        raise FileExistsError(errno.EEXIST, "the path exists and is not a socket", str(path))
    with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as probe:
        probe.setblocking(False)
        try:
            probe.connect(str(path))
        except ConnectionRefusedError:
            path.unlink(missing_ok=True)
            return
        except BlockingIOError:
            pass
    raise OSError(errno.EADDRINUSE, "another process is listening on it", str(path))
