"""Images made on the spot."""

import gzip
import hashlib
import io
import os
import shutil
import subprocess
import sys
import tarfile
from pathlib import Path
from typing import Any

import orjson

from kube_actors.node.images import ARCHITECTURE
from kube_actors.node.images.catalogue import WEB_PROGRAM

BUSYBOX = "libc" not in subprocess.getoutput("ldd $(command -v busybox)") and shutil.which(
    "busybox"
)
OCI = "application/vnd.oci.image"


def tar(*entries: tuple[str, bytes | str | dict[str, Any]]) -> bytes:
    """Bytes are a file, a text is a link's target, a dict the header's fields."""
    with tarfile.open(fileobj=(out := io.BytesIO()), mode="w") as archive:
        for name, what in entries:
            member, data = tarfile.TarInfo(name), what if isinstance(what, bytes) else b""
            fields = {"type": tarfile.SYMTYPE, "linkname": what} if isinstance(what, str) else what
            member.mode, member.size = 0o755, len(data)
            for field, value in fields.items() if isinstance(fields, dict) else ():
                setattr(member, field, value)
            archive.addfile(member, io.BytesIO(data))
    return out.getvalue()


def digest(data: bytes) -> str:
    return f"sha256:{hashlib.sha256(data).hexdigest()}"


def layout(name: str, *layers: bytes, **config: Any) -> dict[str, bytes]:
    """Return the files of an OCI layout: configuration, layers, manifest, index."""
    files: dict[str, bytes] = {}

    def blob(kind: str, data: Any) -> dict[str, Any]:
        data = data if isinstance(data, bytes) else orjson.dumps(data)
        files["blobs/" + digest(data).replace(":", "/")] = data
        return {"mediaType": f"{OCI}.{kind}", "digest": digest(data), "size": len(data)}

    machine = {"os": "linux", "architecture": ARCHITECTURE}
    root = {"type": "layers", "diff_ids": list(map(digest, layers))}
    manifest = {
        "schemaVersion": 2,
        "config": blob("config.v1+json", machine | {"config": config, "rootfs": root}),
        "layers": [blob("layer.v1.tar+gzip", gzip.compress(each, 1, mtime=0)) for each in layers],
    }
    entry = blob("manifest.v1+json", manifest) | {"annotations": {"io.containerd.image.name": name}}
    files["index.json"] = orjson.dumps(
        {"schemaVersion": 2, "manifests": [entry | {"platform": machine}]}
    )
    return files | {"oci-layout": b'{"imageLayoutVersion": "1.0.0"}'}


def saved(path: Path, files: dict[str, bytes]) -> Path:
    path.write_bytes(tar(*files.items()))
    return path


def busybox() -> bytes:
    applets = subprocess.check_output(["busybox", "--list"], text=True).split()
    return tar(
        ("bin/busybox", Path(str(BUSYBOX)).read_bytes()),
        *((f"bin/{each}", "/bin/busybox") for each in applets if each != "busybox"),
        ("etc/passwd", b"root:x:0:0::/:/bin/sh\nann:x:7:8::/:/bin/sh\n"),
        ("tmp", {"type": tarfile.DIRTYPE, "mode": 0o1777}),
    )


_NEEDED = """
import runpy, sys, encodings.idna
runpy.run_path(sys.argv[1])
print(*(getattr(each, "__file__", "") for each in sys.modules.values()))
# Python 3.13.0 reads this file, and then calls the module another's.
print(sys.modules["collections"].__path__[0] + "/abc.py")
print(open("/proc/self/maps").read())
"""


def web_image() -> dict[str, bytes]:
    """The demo's program with as much of this Python as it takes."""
    python = os.path.realpath(sys.executable)
    said = subprocess.check_output([python, "-I", "-S", "-c", _NEEDED, WEB_PROGRAM], text=True)
    said += subprocess.check_output(["ldd", python], text=True)
    paths = {
        each for each in (*said.split(), WEB_PROGRAM) if each[0] == "/" and os.path.isfile(each)
    }
    layer = tar(*((each, Path(each).read_bytes()) for each in sorted(paths)))
    program = {"Entrypoint": [python, "-I", "-S", WEB_PROGRAM], "Env": ["VERSION=1"]}
    return layout("docker.io/kube-actors/web:1", layer, **program)
