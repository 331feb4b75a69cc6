"""Helper process that holds network namespaces and creates sockets in them.

A multi-threaded process cannot enter a user namespace, and without root, network namespaces exist
only inside one. A socket stays in the namespace where it was created, whichever process holds it.
``ClusterNetwork`` is the client of this script.
"""

import ctypes
import os
import selectors
import socket
from contextlib import suppress

_NEWUSER, _NEWNET = 1 << 28, 1 << 30
_libc = ctypes.CDLL(None, use_errno=True)


def main() -> None:
    """Serve the cluster process's commands to create or drop a namespace, or to open a socket.

    Each reply is a number or an error message. The loop ends when the cluster's process exits.
    """
    cluster = socket.socket(fileno=0)
    channels = selectors.DefaultSelector()
    channels.register(cluster, selectors.EVENT_READ, cluster)
    while True:
        for key, _ in channels.select():
            with suppress(ConnectionError):
                if request := key.data.recv(256):
                    _answer(request, key.data, channels)
                    continue
            if key.data is cluster:
                return
            channels.unregister(key.data)
            key.data.close()


def _answer(request: bytes, client: socket.socket, channels: selectors.BaseSelector) -> None:
    verb, *words = request.split()
    numbers = [int(word) for word in words]
    try:
        if verb == b"socket":
            _check(_libc.setns(numbers[0], _NEWNET))
            with socket.socket(*numbers[1:]) as made:
                socket.send_fds(client, [b"0"], [made.fileno()])
        elif verb == b"channel":
            ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
            channels.register(ours, selectors.EVENT_READ, ours)
            with theirs:
                socket.send_fds(client, [b"0"], [theirs.fileno()])
        elif verb == b"drop":
            os.close(numbers[0])
            client.send(b"0")
        else:
            client.send(b"%d" % (_begin() if verb == b"begin" else _new(*numbers)))
    except OSError as error:
        client.send(str(error).encode())


def _begin() -> bool:
    """Leave the host's network namespace; return whether that needed a user namespace."""
    if _libc.unshare(_NEWNET) == 0:
        return False
    uid, gid = os.geteuid(), os.getegid()
    _check(_libc.unshare(_NEWUSER | _NEWNET))
    for name, text in (("setgroups", "deny"), ("uid_map", f"0 {uid} 1"), ("gid_map", f"0 {gid} 1")):
        _write(f"/proc/self/{name}", text)
    return True


def _new(routes: int, ipv6: int) -> int:
    with open("/proc/self/ns/net") as home:
        _check(_libc.unshare(_NEWNET))
        _write("/proc/sys/net/ipv4/ip_forward", str(routes))
        _write("/proc/sys/net/ipv4/ip_unprivileged_port_start", "0")
        # Policies go by addresses: no pod is to send with another's.
        _write("/proc/sys/net/ipv4/conf/all/rp_filter", "1")
        _write("/proc/sys/net/ipv4/conf/default/rp_filter", "1")
        # A load balancer answers a pod from a loopback address.
        _write("/proc/sys/net/ipv4/conf/default/route_localnet", str(1 - routes))
        if ipv6:
            _write("/proc/sys/net/ipv6/conf/all/forwarding", str(routes))
            # We own both ends of a link: duplicate address detection would waste a second.
            _write("/proc/sys/net/ipv6/conf/default/accept_dad", "0")
        made = os.open("/proc/self/ns/net", os.O_RDONLY)
        _check(_libc.setns(home.fileno(), _NEWNET))
    return made


def _write(path: str, text: str) -> None:
    with open(path, "w") as file:
        file.write(text)


def _check(result: int) -> None:
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


if __name__ == "__main__":
    main()
