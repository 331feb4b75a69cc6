"""Our client by a kubeconfig, over real TLS."""

from pathlib import Path

import pytest

from kube_actors import Cluster, FaultRule
from kube_actors.api import StatusError
from kube_actors.client.remote import BadKubeconfig, connect

pytestmark = [pytest.mark.anyio, pytest.mark.real_time]
POD = "apiVersion: v1\nkind: Pod\nmetadata: {name: a}\nspec: {containers: [{name: c, image: i}]}"


async def test_it_applies_waits_and_never_repeats_a_write_of_unknown_fate(tmp_path: Path) -> None:
    async with (
        Cluster(1, 1, runtime="simulated") as cluster,
        connect(cluster.write_kubeconfig(tmp_path / "config")) as client,
    ):
        await client.wait_for("serviceaccount/default", "create")
        await client.apply(POD)
        await client.wait_for("pod/a", "Ready")
        with cluster.faults.add(FaultRule("lose-answer")), pytest.raises(StatusError) as unknown:
            await client.create(
                {"apiVersion": "v1", "kind": "Secret", "metadata": {"generateName": "s"}}
            )
        assert unknown.value.code == 504
        assert len((await client.list("secrets", "default"))["items"]) == 1


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("[", "is no kubeconfig"),
        ("{}", "lacks 'current-context'"),
        ("{current-context: a, contexts: [{name: b, context: {}}]}", "no context 'a': there are b"),
        (
            "{current-context: a, contexts: [{name: a, context: {cluster: a, user: a}}], "
            "clusters: [{name: a, cluster: {}}], users: [{name: a, user: {exec: {command: x}}}]}",
            "exec is not supported",
        ),
    ],
)
async def test_a_file_that_leads_nowhere_is_named(tmp_path: Path, text: str, said: str) -> None:
    (tmp_path / "config").write_text(text)
    with pytest.raises(BadKubeconfig, match=said):
        await connect(tmp_path / "config").__aenter__()
