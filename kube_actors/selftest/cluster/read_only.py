"""Probes that a cluster without a majority serves reads and rejects writes.

The injector knows which masters are down or isolated. Rejecting a write takes time, so the first
moments of an outage are not checked.
"""

import anyio
import orjson

from kube_actors._base.invariants import Violations
from kube_actors.actor import ActorError, Blob
from kube_actors.client import ApiRequest, Client
from kube_actors.selftest.cluster.clients import core_object
from kube_actors.selftest.cluster.faults import ClusterInjector

POLL_S = 0.5
TIMEOUT_S = 4.0
"""After this long without a majority, a master must have noticed."""

PATH = "/api/v1/namespaces/default/configmaps"


async def probe(
    injector: ClusterInjector, violations: Violations, client: Client, master: int, *_: object
) -> None:
    """Keep reading and writing at one apiserver; check it while it has no majority."""
    quorum_lost_s = -1.0
    write_count = 0
    while True:
        await anyio.sleep(POLL_S)
        has_majority = injector.has_majority(master)
        if not injector.is_untouched(master) or has_majority:
            quorum_lost_s = -1.0
            continue
        if quorum_lost_s < 0:
            quorum_lost_s = anyio.current_time()
        if anyio.current_time() - quorum_lost_s < TIMEOUT_S:
            continue
        started_s = anyio.current_time()
        write_count += 1
        body = Blob(orjson.dumps(core_object("ConfigMap", f"probe-{master}-{write_count}")))
        read_status = await _status(client, ApiRequest("GET", PATH))
        write_status = await _status(client, ApiRequest("POST", PATH, body=body))
        elapsed_s = anyio.current_time() - started_s
        if injector.has_majority(master) or not injector.is_untouched(master):
            continue
        check_responses(violations, master, read_status, write_status, elapsed_s)


def check_responses(
    violations: Violations, master: int, read: str, wrote: str, took_s: float
) -> None:
    """Check the HTTP codes or error names from an apiserver without a majority."""
    if read != "200":
        text = f"apiserver/{master} answered a read with {read}"
        violations.report("read-only-without-majority", text)
    if wrote != "503" or took_s > TIMEOUT_S:
        text = f"apiserver/{master} answered a write with {wrote} in {took_s:.1f} s"
        violations.report("read-only-without-majority", text)


async def _status(client: Client, request: ApiRequest) -> str:
    try:
        response = await client.actor.call(
            client.transport.apiservers[0], client.transport.signed(request), timeout_s=TIMEOUT_S
        )
    except ActorError as error:
        return type(error).__name__
    return str(response.status)
