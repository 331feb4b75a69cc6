"""Two operators on the official Kubernetes client, and a lost response that breaks one of them.

Both create a ``payment-…`` for every ConfigMap labelled ``order=yes``, and retry after an error.
The first lets the server generate the payment's name, so it pays twice if its create succeeds but
the response is lost. The second derives the name from the order, which makes the retry idempotent.

    python -m pytest examples/lost_answer_test.py

Any client in any language meets the same faults: `kube-actors chaos api add lose-answer --verb
create` does this to a running `kube-actors up`.
"""

from collections.abc import Callable
from typing import Any

import anyio.to_thread
import pytest
from kubernetes import client, config
from urllib3.exceptions import HTTPError

from kube_actors import Cluster, FaultRule

Pay = Callable[[client.CoreV1Api, str], None]
LOST_ANSWER = FaultRule("lose-answer", verbs=("create",), labels="pays", times=1)


def create(api: client.CoreV1Api, metadata: dict[str, Any]) -> None:
    api.create_namespaced_config_map("default", {"metadata": metadata})


def pay_with_generated_name(api: client.CoreV1Api, order: str) -> None:
    create(api, {"generateName": "payment-", "labels": {"pays": order}})


def pay_with_derived_name(api: client.CoreV1Api, order: str) -> None:
    try:
        create(api, {"name": f"payment-{order}", "labels": {"pays": order}})
    except client.ApiException as error:
        if error.status != 409:
            raise


def operate(api: client.CoreV1Api, pay: Pay) -> None:
    """Pay every order, and retry after a network error."""
    for order in api.list_namespaced_config_map("default", label_selector="order=yes").items:
        while True:
            try:
                pay(api, order.metadata.name)
                break
            except HTTPError:
                continue


async def payments(pay: Pay) -> int:
    """Run an operator over one order while a response is lost; return how often it was paid."""
    async with Cluster(masters=1, nodes=0) as cluster:
        with config.new_client_from_config_dict(cluster.kubeconfig) as connection:
            api = client.CoreV1Api(connection)
            order = {"name": "shoes", "labels": {"order": "yes"}}
            await anyio.to_thread.run_sync(create, api, order)
            with cluster.faults.inject(LOST_ANSWER) as fault:
                await anyio.to_thread.run_sync(operate, api, pay)
            assert fault.affected == 1
        paid = await cluster.client.items("configmaps", "default", label_selector="pays=shoes")
        return len(paid)


@pytest.mark.anyio
async def test_a_retry_with_a_generated_name_pays_twice() -> None:
    assert await payments(pay_with_generated_name) == 2


@pytest.mark.anyio
async def test_a_retry_with_a_derived_name_pays_once() -> None:
    assert await payments(pay_with_derived_name) == 1
