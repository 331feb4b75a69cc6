"""One cluster in a web server with several workers: one worker holds it, and all connect to it.

The lock on the data directory elects the holder. When that worker ends, another starts the cluster
again from the same directory.

    pip install starlette uvicorn 'kube-actors[operators]'
    uvicorn --app-dir examples --workers 4 workers:app
"""

import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from typing import Any

import anyio
from starlette.applications import Starlette
from starlette.requests import Request
from starlette.responses import JSONResponse
from starlette.routing import Route

from kube_actors import Cluster, StatusError, connect
from kube_actors.cluster import DataDirectoryInUse

DATA = Path("cluster-data").absolute()
KUBECONFIG = DATA / "kubeconfig"
# The address is fixed, so that the kubeconfig stays valid when the holder changes.
LISTEN = os.environ.get("CLUSTER_LISTEN", "127.0.0.1:6443")


async def hold_cluster(stopping: anyio.Event) -> None:
    """Run the cluster whenever no other worker does, until ``stopping`` is set."""
    while not stopping.is_set():
        with suppress(DataDirectoryInUse):
            async with Cluster(
                masters=1, nodes=1, runtime="simulated", data_dir=DATA, listen=LISTEN
            ) as cluster:
                cluster.write_kubeconfig(KUBECONFIG)
                print(f"worker {os.getpid()} holds the cluster", flush=True)
                await stopping.wait()
        with anyio.move_on_after(1):
            await stopping.wait()


@asynccontextmanager
async def lifespan(app: Starlette) -> AsyncIterator[dict[str, Any]]:
    """Stand by as the holder, and give this worker's requests a client."""
    stopping = anyio.Event()
    async with anyio.create_task_group() as tasks:
        tasks.start_soon(hold_cluster, stopping)
        while not KUBECONFIG.exists():
            await anyio.sleep(0.1)
        async with connect(KUBECONFIG) as client:
            yield {"client": client}
        # Cancelling the task would kill the pods without their grace period.
        stopping.set()


async def namespaces(request: Request) -> JSONResponse:
    """List the namespaces; a POST first creates the one in the parameter ``name``."""
    client = request.state.client
    try:
        if request.method == "POST":
            metadata = {"name": request.query_params.get("name")}
            await client.create({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata})
        names = [each["metadata"]["name"] for each in await client.items("namespaces")]
    except StatusError as error:  # 503 while no worker holds the cluster.
        return JSONResponse({"error": str(error)}, error.code)
    return JSONResponse({"worker": os.getpid(), "namespaces": names})


app = Starlette(routes=[Route("/", namespaces, methods=["GET", "POST"])], lifespan=lifespan)
