"""Ordinary end-to-end tests of `swallowed_conflict.py`, for the cluster in $KUBECONFIG."""

import subprocess
import sys
from pathlib import Path

import anyio
import pytest
from framework import unless

from kube_actors.client.remote import connect

HERE = Path(__file__).parent
pytestmark = pytest.mark.anyio


@pytest.fixture
def anyio_backend():
    return "asyncio"


@pytest.fixture
async def client():
    """Connect to the cluster, and create a Database of size 1."""
    async with connect() as client:
        await client.apply((HERE / "setup.yaml").read_text())
        yield client


@pytest.fixture(autouse=True)
def operator(client):
    """Run the operator until the test ends."""
    with subprocess.Popen([sys.executable, HERE / "swallowed_conflict.py"]) as process:
        yield
        process.kill()


async def wait_for_size(client, size):
    for _ in range(50):
        settings = await unless(404, client.get("configmaps", "main-settings", "default"))
        if settings and settings["data"]["size"] == size:
            return
        await anyio.sleep(0.2)
    pytest.fail(f"the settings do not have the size {size}")


async def test_create(client):
    await wait_for_size(client, "1")


async def test_resize(client):
    await wait_for_size(client, "1")
    await client.apply((HERE / "resize.yaml").read_text())
    await wait_for_size(client, "3")
