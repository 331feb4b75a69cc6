"""Real software that looks for a private address finds one under ``chaos run``."""

import os
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from tests.fork_server import offline_module
from tests.support.ordinary_user import as_user

ALERTMANAGER = """
apiVersion: v1
kind: ConfigMap
metadata: {name: alerts}
data: {config.yaml: "{route: {receiver: nobody}, receivers: [{name: nobody}]}"}
---
apiVersion: v1
kind: Service
metadata: {name: alerts}
spec: {clusterIP: None, publishNotReadyAddresses: true, selector: {app: alerts}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: alerts}
spec:
  replicas: 3
  serviceName: alerts
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: alerts}}
  template:
    metadata: {labels: {app: alerts}}
    spec:
      volumes: [{name: config, configMap: {name: alerts}}, {name: data, emptyDir: {}}]
      containers:
      - name: alerts
        image: alertmanager
        args:
        - --config.file=/config/config.yaml
        - --storage.path=/data
        - --cluster.peer=alerts-0.alerts:9094
        - --cluster.peer=alerts-1.alerts:9094
        - --cluster.peer=alerts-2.alerts:9094
        volumeMounts: [{name: config, mountPath: /config}, {name: data, mountPath: /data}]
        readinessProbe:
          timeoutSeconds: 5
          exec:
            command:
            - sh
            - -c
            - busybox wget -Y off -qO- 127.0.0.1:9093/metrics | grep -x 'alertm.*_members 3'
"""
# The policy admits only the old block, so the client becomes ready only with an address from it.
OLD_BLOCK = """
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: web}
spec:
  podSelector: {matchLabels: {app: web}}
  ingress: [{from: [{ipBlock: {cidr: 240.0.0.0/8}}]}]
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{port: 80}]}
---
apiVersion: v1
kind: Pod
metadata: {name: web, labels: {app: web}}
spec:
  containers:
  - {name: web, image: tools, args: [sh, -c, "echo ok > /tmp/index.html; exec httpd -f -h /tmp"]}
---
apiVersion: v1
kind: Pod
metadata: {name: client}
spec:
  containers:
  - name: client
    image: tools
    args: [sleep, "9999"]
    readinessProbe: {exec: {command: [busybox, nc, web, "80", -e, "true"]}}
"""
IMAGES = {"alertmanager": "prometheus-alertmanager", "tools": "busybox"}
CHAOS = "chaos run -f app.yaml --images images.yaml --masters 1 --recover 90s --schedule none.json"
SCHEDULE = '{"format": 1, "faults": []}'


def chaos_run(manifests, *, is_root=True):
    with tempfile.TemporaryDirectory() as directory:
        home = Path(directory)
        (home / "app.yaml").write_text(manifests)
        used = (name for name in IMAGES if f"image: {name}" in manifests)
        (home / "images.yaml").write_text("".join(f"{name}: [{IMAGES[name]}]\n" for name in used))
        (home / "none.json").write_text(SCHEDULE)
        if is_root:
            command = [*offline_module("kube_actors"), *CHAOS.split()]
        else:
            command = [*as_user(home), sys.executable, "-m", "kube_actors", *CHAOS.split()]
        streams = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        env = os.environ | {"TMPDIR": directory}
        done = subprocess.run(command, cwd=home, env=env, text=True, check=False, **streams)
    return done.returncode, done.stdout


@pytest.mark.system("prometheus-alertmanager", "busybox", "nft")
@pytest.mark.timeout(300)
@pytest.mark.parametrize("is_root", [True, False], ids=["root", "ordinary user"])
def test_three_alertmanagers_form_a_cluster_without_an_advertised_address(is_root):
    if not is_root and os.geteuid():
        pytest.skip("only root can become another user")
    code, output = chaos_run(ALERTMANAGER, is_root=is_root)
    assert "1 of 1" in output, output
    assert code == 0, output


@pytest.mark.system("busybox", "nft")
@pytest.mark.timeout(300)
def test_pods_get_addresses_in_the_240_block_if_a_network_policy_names_that_block():
    code, output = chaos_run(OLD_BLOCK)
    assert code == 0, output
    assert "because the input names 240.0.0.0/8" in output
