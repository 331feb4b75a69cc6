"""A script that enters new namespaces and uses them. It prints "works", or else what failed.

Entering a namespace proves too little: AppArmor allows it, and then denies every capability.
"""

import _socket  # ``socket`` is slow to import.
import ctypes
import os
import struct
import sys

_MOUNT, _USER, _PID, _NET = 1 << 17, 1 << 28, 1 << 29, 1 << 30
_MS_SLAVE_RECURSIVELY, _SYS_MOUNT_SETATTR, _SIOCSIFFLAGS = 1 << 19 | 1 << 14, 442, 0x8914
_RULES = """
add table inet trial
add chain inet trial out { type nat hook output priority -100; }
add rule inet trial out ip daddr 10.0.0.1 numgen random mod 2 == 0 dnat ip to 10.0.0.2
add chain inet trial leave { type nat hook postrouting priority 100; }
add rule inet trial leave ct status dnat masquerade
add chain inet trial refuse { type filter hook forward priority 0; }
add rule inet trial refuse counter reject
"""
_libc = ctypes.CDLL(None, use_errno=True)


def _call(name: str, *arguments: object) -> None:
    if getattr(_libc, name)(*arguments):
        raise OSError(f"{name}: {os.strerror(ctypes.get_errno())}")


def _enter(flags: int) -> None:
    if _libc.unshare(flags):
        uid, gid = os.geteuid(), os.getegid()
        _call("unshare", flags | _USER)
        maps = {"setgroups": "deny", "uid_map": f"0 {uid} 1", "gid_map": f"0 {gid} 1"}
        for name, text in maps.items():
            with open(f"/proc/self/{name}", "wb", buffering=0) as file:
                file.write(text.encode())


def _mounts() -> None:
    _enter(_MOUNT | _PID)
    _call("mount", b"none", b"/", None, ctypes.c_ulong(_MS_SLAVE_RECURSIVELY), None)
    nothing = (ctypes.c_uint64 * 4)()
    if _libc.syscall(_SYS_MOUNT_SETATTR, -100, b"/", 0, nothing, 32):
        raise OSError(f"mount_setattr, of Linux 5.12: {os.strerror(ctypes.get_errno())}")
    if os.fork():
        os.wait()
        os._exit(0)
    if _libc.mount(b"proc", b"/proc", b"proc", ctypes.c_ulong(0), None):
        raise OSError("the kernel allows no PID namespace with its own /proc")


def _fuse() -> None:
    _enter(_MOUNT)
    _call("mount", b"none", b"/", None, ctypes.c_ulong(_MS_SLAVE_RECURSIVELY), None)
    device = os.open("/dev/fuse", os.O_RDWR)
    options = f"fd={device},rootmode=40000,user_id={os.geteuid()},group_id={os.getegid()}"
    _call("mount", b"trial", b"/proc", b"fuse", ctypes.c_ulong(0), options.encode())


def _network() -> None:
    import fcntl

    _enter(_NET)
    probe = _socket.socket()
    fcntl.ioctl(probe.fileno(), _SIOCSIFFLAGS, struct.pack("16sh22x", b"lo", 1))


def _nftables(ip: str, nft: str) -> None:
    import subprocess

    _network()
    for command in ([ip, "link", "add", "type", "veth"], [nft, "-f", "-"]):
        done = subprocess.run(command, input=_RULES, capture_output=True, text=True, check=False)
        if done.returncode:
            problem = done.stderr.partition("\n")[0].rpartition("Error: ")[2]
            raise OSError(f"{os.path.basename(command[0])}: {problem}")


def _other_ids() -> None:
    """Test that this process can switch to a subordinate user ID in a new user namespace.

    Before switching, it waits for its parent to write the namespace's ID maps.
    """
    _call("unshare", _USER)
    os.write(1, b"\n")
    os.read(0, 1)
    os.setgroups([1])
    os.setuid(1)


if __name__ == "__main__":
    trials = {"mounts": _mounts, "network": _network, "nftables": _nftables, "ids": _other_ids}
    trials["fuse"] = _fuse
    try:
        trials[sys.argv[1]](*sys.argv[2:])  # type: ignore[operator]
    except OSError as error:
        sys.stdout.write(error.strerror or str(error))
    else:
        sys.stdout.write("works")
