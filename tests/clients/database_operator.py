"""An operator as kopf's documentation teaches to write them; `kopf run` loads this file.

A Database has a ConfigMap that follows its size. The first try to make one fails, and when it goes
it leaves a note. The directory PKI has the webhook's certificate.
"""

import os
from pathlib import Path
from typing import Any

import kopf
from kr8s.asyncio.objects import ConfigMap

SIZE_MAX = 100


async def ensure(wanted: dict[str, Any]) -> None:
    """kopf may call a handler again that has succeeded."""
    config = await ConfigMap(wanted)
    if not await config.exists():
        await config.create()


@kopf.on.startup()
def configure(settings: kopf.OperatorSettings, **_: Any) -> None:
    pki = Path(os.environ["PKI"])
    settings.admission.managed = "databases.example.com"
    settings.admission.server = kopf.WebhookServer(
        addr="127.0.0.1", cafile=pki / "ca", certfile=pki / "certificate", pkeyfile=pki / "key"
    )


@kopf.on.mutate("databases")
def complete(spec: kopf.Spec, patch: kopf.Patch, **_: Any) -> None:
    if "engine" not in spec:
        patch.spec["engine"] = "sqlite"


@kopf.on.validate("databases")
def check(spec: kopf.Spec, warnings: list[str], **_: Any) -> None:
    if spec["size"] > SIZE_MAX:
        raise kopf.AdmissionError(f"no disk has more than {SIZE_MAX}", code=422)
    if spec["size"] == SIZE_MAX:
        warnings.append("this fills the disk")


@kopf.on.create("databases")
async def create(
    name: str, spec: kopf.Spec, patch: kopf.Patch, retry: int, **_: Any
) -> dict[str, int]:
    if retry == 0:
        raise kopf.TemporaryError("no disk yet", delay=0.1)
    config = {"metadata": {"name": name}, "data": {"size": str(spec["size"])}}
    kopf.adopt(config)
    await ensure(config)
    patch.status["phase"] = "Ready"
    return {"tries": retry + 1}


@kopf.on.update("databases", field="spec.size")
async def resize(
    name: str, namespace: str, old: int, new: int, patch: kopf.Patch, **_: Any
) -> None:
    config = await ConfigMap.get(name, namespace)
    await config.patch({"data": {"size": str(new)}})
    patch.status["phase"] = f"Resized from {old}"


@kopf.on.delete("databases")
async def delete(name: str, namespace: str, **_: Any) -> None:
    note = {"metadata": {"name": f"{name}-is-gone", "namespace": namespace}}
    await ensure(note)


@kopf.timer("databases", interval=0.2)
def look(status: kopf.Status, patch: kopf.Patch, **_: Any) -> None:
    patch.status["looks"] = min(status.get("looks", 0) + 1, 3)
