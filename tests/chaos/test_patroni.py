"""The sweep finds the writes that asynchronous Patroni loses, and passes synchronous Patroni."""

import json
import os
import subprocess
from pathlib import Path

import pytest

from kube_actors import chaos
from kube_actors.chaos.plan import API, ClientFile, Group, sweep
from kube_actors.chaos.record import read_record
from tests.chaos.test_groups import application
from tests.fork_server import offline_module
from tests.support.programs import find_program

POSTGRES = max(Path("/usr/lib/postgresql").glob("*/bin"), default=None)
GROUP = Group(("statefulset/default/db",), ("pod/default/db-0", "pod/default/db-1"), (API,))

pytestmark = [
    pytest.mark.system("patroni"),
    pytest.mark.timeout(900),
    pytest.mark.skipif(os.geteuid() != 0, reason="it takes root"),
    pytest.mark.skipif(not POSTGRES, reason="PostgreSQL is not installed"),
]

MANIFESTS = """
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: patroni}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: edit}
subjects: [{kind: ServiceAccount, name: default, namespace: default}]
---
apiVersion: v1
kind: Service
metadata: {name: db}
spec: {selector: {app: db, role: master}, ports: [{port: 5432}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  replicas: 2
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db, cluster-name: db}}
    spec:
      # As PID 1, Patroni before 4.1 logs from a SIGCHLD handler, and can deadlock as it promotes.
      shareProcessNamespace: true
      securityContext: {runAsUser: 65534, runAsGroup: 65534}
      containers:
      - name: patroni
        image: patroni
        command: ["%(patroni)s"]
        readinessProbe: {httpGet: {port: 8008, path: /readiness}}
        volumeMounts: [{name: data, mountPath: /data}]
        env:
        - {name: NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        - {name: IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
        - name: PATRONI_CONFIGURATION
          value: |
            scope: db
            name: $(NAME)
            kubernetes: {namespace: default, labels: {app: db}}
            restapi: {listen: "0.0.0.0:8008", connect_address: "$(IP):8008"}
            bootstrap:
              dcs:
                synchronous_mode: %(synchronous)s
                synchronous_mode_strict: %(synchronous)s
                postgresql: {use_pg_rewind: true}
            postgresql:
              listen: 0.0.0.0:5432
              connect_address: $(IP):5432
              bin_dir: %(postgres)s
              data_dir: /data/pg
              pgpass: /tmp/pgpass
              parameters:
                unix_socket_directories: /tmp
                # A primary that is slow to stop makes Patroni 3.0 start it twice.
                wal_sender_timeout: 10s
                # Fewer idle wake-ups let more time be skipped.
                bgwriter_delay: 10s
                wal_writer_delay: 10s
              pg_hba: [local all all trust, host all all all trust, host replication all all trust]
              authentication: {superuser: {username: postgres}, replication: {username: standby}}
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
"""
CLIENT = """
import psycopg
SETTLE = 15
WATCH = 0
db = psycopg.connect("host=db user=postgres connect_timeout=2", autocommit=True)
def setup(): db.execute("create table if not exists log (value text)")
def write(value): db.execute("insert into log values (%s)", [value])
def read(): return [value for (value,) in db.execute("select value from log")]
"""


def failover():
    """Return the schedule with which the default sweep cuts off the primary of ``GROUP``."""
    plan = chaos.Plan([], real_time=True, client=ClientFile(Path("client.py")))
    experiments = sweep(plan, application(db=(2, "db")), (), {"partition"}, 0, [GROUP])
    title = "partition of the primary of db from its peers and the API"
    return next(each.schedule for each in experiments if each.title == title)


@pytest.mark.parametrize(("synchronous", "findings"), [("false", ["lost-writes"]), ("true", [])])
def test_a_failover_loses_writes_unless_replication_is_synchronous(synchronous, findings, tmp_path):
    settings = {
        "synchronous": synchronous,
        "patroni": find_program("patroni"),
        "postgres": POSTGRES,
    }
    files = {"db.yaml": MANIFESTS % settings, "client.py": CLIENT, "images.yaml": "patroni: []"}
    for name, text in files.items():
        (tmp_path / name).write_text(text, encoding="utf-8")
    words = "chaos run -f db.yaml --images images.yaml --client client.py --masters 1 --nodes 2"
    options = "--rate 0.5 --repeats 0 --no-shrink --no-remedies --report out --json --schedule -"
    done = subprocess.run(
        [*offline_module("kube_actors"), *words.split(), *options.split()],
        input=json.dumps(failover().to_data()),
        cwd=tmp_path,
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == len(findings), done.stderr
    result = json.loads(done.stdout)
    assert [found["property"] for found in result["findings"]] == findings, done.stderr
    assert "acknowledged writes" in result["checked"]
    record = read_record(tmp_path / "out" / "run-0.json.gz")
    assert record.groups == (GROUP,)
    (promoted,) = (pod for pod in record.objects["pods"] if pod["metadata"]["name"] == "db-1")
    assert promoted["metadata"]["labels"]["role"] == "master"
