"""Of several kubeconfig files, the loader selects what the real kubectl selects."""

import json
import os
import random
import subprocess

import pytest

from kube_actors.client.kubeconfig import BadKubeconfig, load_config
from tests.support.programs import KUBECTL

NAMES = ["a", "b"]


def random_file(rng, label):
    def some():
        return rng.sample(NAMES, rng.randint(0, 2))

    def optional(field):
        return {field: label} if rng.random() < 0.5 else {}

    def context():
        return {"cluster": rng.choice(NAMES), "user": rng.choice(NAMES), **optional("namespace")}

    cluster = {"server": f"https://{label}.invalid"}
    return {
        "current-context": rng.choice(["", *NAMES]),
        "clusters": [{"name": n, "cluster": cluster | optional("tls-server-name")} for n in some()],
        "users": [{"name": name, "user": optional("token")} for name in some()],
        "contexts": [{"name": name, "context": context()} for name in some()],
    }


def selected_by_kubectl(environ):
    """Return the merged view of kubectl, which is not minified: that needs the user to exist."""
    view = json.loads(
        subprocess.check_output([KUBECTL, "config", "view", "--raw", "-ojson"], env=environ)
    )
    clusters, users, contexts = (
        {entry["name"]: entry[noun] for entry in view.get(f"{noun}s") or ()}
        for noun in ("cluster", "user", "context")
    )
    context = contexts.get(view.get("current-context"))
    if not context or context["cluster"] not in clusters:
        return None
    return (
        clusters[context["cluster"]],
        users.get(context["user"], {}),
        context.get("namespace", "default"),
    )


def selected_by_us(environ):
    try:
        config = load_config(environ=environ)
    except BadKubeconfig:
        return None
    return config.cluster.fields, config.user.fields, config.namespace


@pytest.mark.system("kubectl")
def test_generated_lists_of_files_select_the_same_cluster_user_and_namespace(tmp_path):
    selections = []
    for seed in range(30):
        rng = random.Random(seed)
        paths = [tmp_path / f"{seed}-{number}" for number in range(3)]
        for path in paths:
            path.write_text(json.dumps(random_file(rng, f"file-{path.name}")))
        names = [*map(str, paths), str(tmp_path / "absent"), "", str(paths[0])]
        environ = {"KUBECONFIG": os.pathsep.join(rng.sample(names, 5))}
        selections.append(selected_by_us(environ))
        assert selections[-1] == selected_by_kubectl(environ), seed
    assert None in selections
    assert sum(map(bool, selections)) > 10
