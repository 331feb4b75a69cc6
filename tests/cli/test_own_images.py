"""A user without root builds an image with Podman, and tests it, with nothing but that."""

import json
import os
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

import pytest

from tests.examples.manual import PATH
from tests.support.ordinary_user import UID, as_user

pytestmark = [
    pytest.mark.system("podman", "newuidmap", "docker-registry", "helm", "kubectl", "redis-server"),
    pytest.mark.timeout(900),
]

REGISTRY = "127.0.0.1:5000"
FILES = {
    # Like the official databases, it starts as root, takes its volume, and becomes another user.
    "Dockerfile": """
FROM scratch
COPY root/ /
COPY --chown=999:999 private/ /private/
COPY version /version
ENV PATH=/bin
VOLUME /data
ENTRYPOINT ["sh", "/entrypoint.sh"]
""",
    "root/entrypoint.sh": """
set -e
chown 999 /data
exec su shop -c 'set -e; cat /private/key; touch /private/new; mkdir -p -m 700 /data/own
touch /data/own/file; echo "$(cat /version) as $(id -u)"; exec redis-server --protected-mode no'
""",
    "root/etc/passwd": "root:x:0:0::/:/bin/sh\nshop:x:999:999::/:/bin/sh\n",
    "root/etc/group": "root:x:0:\nshop:x:999:\n",
    "private/key": "readable\n",
    "version": "first",
    "chart/Chart.yaml": "{apiVersion: v2, name: shop, version: 1.0.0}",
    "chart/templates/shop.yaml": f"""
apiVersion: v1
kind: Service
metadata: {{name: shop}}
spec: {{selector: {{app: shop}}, ports: [{{port: 6379}}]}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{name: shop}}
spec:
  selector: {{matchLabels: {{app: shop}}}}
  template:
    metadata: {{labels: {{app: shop}}}}
    spec:
      initContainers: [{{name: first, image: "{REGISTRY}/tools", command: ["true"]}}]
      containers:
      - name: shop
        image: shop:dev
        imagePullPolicy: Always
        readinessProbe: {{tcpSocket: {{port: 6379}}, periodSeconds: 1}}
""",
    "client.py": """
import redis
SETTLE = 5
WATCH = 0
shop = redis.Redis("shop")
def write(value): shop.rpush("log", value)
def read(): return shop.lrange("log", 0, -1)
""",
    "pod.yaml": """
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: shop}
spec:
  volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
  containers:
  - name: shop
    image: shop:dev
    imagePullPolicy: Never
    volumeMounts: [{name: data, mountPath: /data}]
    readinessProbe: {tcpSocket: {port: 6379}, periodSeconds: 1}
""",
    "test_shop.py": f"""
import os, subprocess
def test_the_image_that_was_just_built_runs():
    assert os.getuid() == {UID}
    subprocess.run("echo second > version && podman build -qt shop:dev .", shell=True, check=True)
    subprocess.run("kubectl apply -f pod.yaml".split(), check=True)
    subprocess.run("kubectl wait pod/shop --for condition=Ready --timeout 3m".split(), check=True)
    assert "readable\\nsecond as 999" in subprocess.getoutput("kubectl logs shop")
""",
    "registry.yaml": f"""
version: 0.1
storage: {{filesystem: {{rootdirectory: registry}}}}
http: {{addr: "{REGISTRY}"}}
auth: {{htpasswd: {{realm: shop, path: htpasswd}}}}
""",
    # The password is "made-up".
    "htpasswd": "ann:$2y$04$E2c5KIyNhXR.wj2jxmuFRuBybRK4l2xSLuywIzQHDyscg7HayD1Ru",
    ".docker/config.json": json.dumps({"credHelpers": {REGISTRY: "made-up"}}),
    "bin/docker-credential-made-up": """#!/bin/sh
[ "$(id -u)" != 0 ] && echo '{"Username": "ann", "Secret": "made-up"}'
""",
    ".config/containers/storage.conf": '[storage]\ndriver = "vfs"\n',
    ".containerignore": ".*\nregistry\n",
}
SERVE = """
docker-registry serve registry.yaml >registry.log 2>&1 &
until grep -q listening registry.log; do sleep 0.1; done
"""
PULL = f"""
from kube_actors.node.images import Fetch, ImageStore
print(Fetch(ImageStore(), "{REGISTRY}/tools").from_registry())
"""
CHAOS = (
    "kube-actors chaos run -f chart/ --runtime oci --client client.py --masters 1 --nodes 1 "
    "--sweep-only --fault container-exit --repeats 0"
)


def shell(home, script, **options):
    env = os.environ | {"PATH": ":".join((f"{home}/bin", *PATH)), "TMPDIR": f"{home}/tmp"}
    del env["CONTAINER_HOST"], env["DOCKER_CONFIG"]
    command = [*as_user(home, **options), "bash", "-ec", script]
    streams = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    done = subprocess.run(command, cwd=home, env=env, text=True, check=False, **streams)
    return done.returncode, done.stdout


def add_program(root, name):
    libraries = re.findall(r"/\S+", subprocess.getoutput(f"ldd {shutil.which(name)}"))
    for source, path in (
        (shutil.which(name), f"/bin/{name}"),
        ("/etc/ld.so.cache",) * 2,  # It names the libraries outside the default directories.
        *zip(libraries, libraries, strict=True),
    ):
        (place := root / path[1:]).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(source, place)


@pytest.fixture(scope="module")
def home():
    """A home directory with the built image, which the user must be able to delete in the end."""
    if os.geteuid():
        pytest.skip("only root can become another user")
    with tempfile.TemporaryDirectory() as directory:
        home = Path(directory)
        for name, text in {**FILES, "tmp/.keep": ""}.items():
            (home / name).parent.mkdir(parents=True, exist_ok=True)
            (home / name).write_text(text)
        (home / "private/key").chmod(0o600)
        (home / "bin/docker-credential-made-up").chmod(0o755)
        for name in ("busybox", "redis-server"):
            add_program(home / "root", name)
        for applet in ("sh", "chown", "su", "cat", "touch", "mkdir", "id", "true", "stat"):
            (home / "root/bin" / applet).symlink_to("busybox")
        subprocess.run(["chown", "-Rh", f"{UID}:{UID}", home], check=True)
        push = f"podman push -q --tls-verify=false --creds ann:made-up shop:dev {REGISTRY}/tools"
        code, output = shell(home, f"podman build -qt shop:dev .{SERVE}{push}")
        assert code == 0, output
        yield home
        assert shell(home, "rm -rf .cache tmp/kube-actors*") == (0, "")


def test_a_chart_is_tested_with_its_images_from_podman_and_from_a_private_registry(home):
    code, output = shell(home, SERVE + CHAOS)
    assert code == 1, output
    assert "time: skipped, on the namespace network" in output
    assert re.search("image shop:dev: (copied from podman|from podman, unchanged)", output)
    assert f"image {REGISTRY}/tools: pulled from {REGISTRY}" in output
    assert "no fault: passed" in output
    assert "container-exit pod/default/shop-0: FAILED\nlost-writes" in output
    assert (home / "registry.log").read_text().count(
        '"GET /v2/tools/manifests/latest HTTP/1.1" 200'
    ) == 1


@pytest.mark.parametrize(
    "before", ["true", "unset XDG_RUNTIME_DIR", "unset XDG_RUNTIME_DIR; chmod 0 /run/user/*"]
)
def test_the_login_is_found_where_podman_login_has_put_it(home, before):
    script = f"""
    export HOME=$(mktemp -d -p "$PWD/.cache") STORAGE_DRIVER=vfs
    {before}
    podman login --tls-verify=false --username ann --password made-up {REGISTRY}
    unshare --map-root-user python -c '{PULL}'
    podman logout {REGISTRY}
    """
    code, output = shell(home, f"mkdir -p .cache{SERVE}{script}")
    assert (code, f"pulled from {REGISTRY}" in output) == (0, True), output


def test_a_suite_runs_as_the_user_and_its_pods_get_what_it_builds(home):
    script = "unset KUBE_ACTORS_ALLOW_OWN_CLUSTERS KUBECONFIG; podman images"
    code, output = shell(home, f"{script}; kube-actors run --runtime oci -- pytest test_shop.py")
    assert code == 0, output
    assert list(home.glob("tmp/kube-actors*")) == []


def test_owners_in_a_data_directory_outlast_a_restart_and_a_kill_leaves_it_deletable(home):
    run = "kube-actors run --runtime oci --data-dir data -f pod.yaml --"
    ready = "kubectl wait pod/shop --for condition=Ready --timeout 3m"
    owner = "until kubectl exec shop -- stat -c owner=%u /data/own; do sleep 0.5; done"
    script = f"""
    {run} {ready}
    [ -z "$(find data -type d ! -user {UID})" ]
    {run} sh -c '{owner}; touch done; sleep 300' &
    until [ -e done ]; do sleep 0.1; done
    kill -9 $!
    for _ in $(seq 300); do
        [ -n "$(find data -type d ! -user {UID} 2>&1)" ] || break
        sleep 0.1
    done
    sleep 0.5
    rm -r data
    """
    code, output = shell(home, script)
    assert (code, "owner=999" in output) == (0, True), output


def test_without_subordinate_ids_an_image_that_needs_them_is_no_finding(home):
    load = "podman save shop:dev | KUBE_ACTORS_IMAGES=.cache/other kube-actors images load"
    assert shell(home, load)[1].endswith("loaded localhost/shop:dev\n")
    pod = "KUBE_ACTORS_IMAGES=.cache/other kube-actors chaos run -f pod.yaml --runtime oci"
    # Podman's own storage needs them too.
    script = f"mkdir stub; ln -s /bin/false stub/podman; PATH=$PWD/stub:$PATH {pod}"
    code, output = shell(
        home, f"{script} --masters 1 --nodes 1 --recover 20s", has_subordinate_ids=False
    )
    assert code == 2, output
    assert re.search(
        "(?s)chown.*perhaps only for lack of subordinate IDs.*usermod --add-subuids", output
    ), output
