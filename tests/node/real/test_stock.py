"""The stock servers, as manifests for the official images use them."""

import os
from collections.abc import Iterator

import pytest

from kube_actors import Image, Timings
from kube_actors.node.images import SCRIPTED_IMAGE
from kube_actors.testing import BlockingCluster
from tests.node.real.site import Site, parsed
from tests.node.runtimes.namespaces import namespaces_refused
from tests.support.programs import SEARCH_PATH

pytestmark = pytest.mark.system(
    "redis-server", "valkey-server", "memcached", "nginx", "curl", "busybox"
)
IMAGES = {
    "own-redis": Image(
        arguments=("sh", "-c", "exec redis-server --port $PORT"),
        env={"PORT": "7000"},
        working_dir="/home/own",
        user="redis",
        base="redis:7",
    ),
    "scripted": SCRIPTED_IMAGE,
}
BOTH_NETWORKS = pytest.mark.parametrize("mode", ["loopback", "namespaces"], scope="module")


@pytest.fixture(scope="module")
def mode() -> str:
    return "namespaces"


@pytest.fixture(scope="module")
def real_cluster(mode: str) -> Iterator[BlockingCluster]:
    if refused := namespaces_refused():
        pytest.skip(refused)
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PATH", os.pathsep.join(SEARCH_PATH))
        timings = Timings(restart_backoff_s=0.2, node_grace_s=600)
        with BlockingCluster(1, 1, pod_network=mode, timings=timings, images=IMAGES) as cluster:
            yield cluster


def start(site: Site, name: str, container: str, probe: str, spec: str = "") -> str:
    """Start a pod, and return its address once it is ready."""
    ready = f"readinessProbe: {{{probe}, periodSeconds: 1, timeoutSeconds: 30}}"
    containers = [parsed(f"name: c, {container}, {ready}")]
    site.make("Pod", name, spec={"containers": containers} | parsed(spec))
    return site.wait(f"pod/{name}", "Ready")["status"]["podIP"]


def run(site: Site, name: str, script: str) -> str:
    command = ["bash", "-c", script]
    done = site.cluster.run(site.client.pod(name, site.namespace).exec, command)
    return " ".join((done.stdout + done.stderr).decode().split())


def owner(site: Site, name: str) -> str:
    return run(site, name, "stat -c %U /proc/1")


@BOTH_NETWORKS
def test_postgres_sets_itself_up_once_and_asks_for_the_password(site: Site) -> None:
    scripts = {
        "1.sql": "CREATE TABLE t (n int);",
        "2.sh": "docker_process_sql -c 'INSERT INTO t VALUES (7)'",
    }
    site.make("ConfigMap", "init", data=scripts)
    site.make("Secret", "login", "stringData: {password: s3cret}")
    container = """image: "postgres:16", args: [-c, max_connections=17],
      env: [{name: POSTGRES_USER, value: ann}, {name: POSTGRES_DB, value: my shop},
        {name: POSTGRES_PASSWORD_FILE, value: /login/password},
        {name: POSTGRES_INITDB_ARGS, value: --no-sync --data-checksums}],
      volumeMounts: [{name: init, mountPath: /docker-entrypoint-initdb.d},
        {name: login, mountPath: /login}, {name: data, mountPath: /var/lib/postgresql/data}]"""
    volumes = """volumes: [{name: init, configMap: {name: init}}, {name: data, emptyDir: {}},
      {name: login, secret: {secretName: login}}]"""
    ip = start(site, "db", container, "exec: {command: [pg_isready, -h, 127.0.0.1]}", volumes)
    query = f"psql -h {ip} -U ann -wAt 'my shop' -c 'TABLE t' -c 'SHOW max_connections'"
    assert run(site, "db", f"PGPASSWORD=s3cret {query} -c 'SHOW data_checksums'") == "7 17 on"
    assert "password authentication failed" in run(site, "db", f"PGPASSWORD=x {query}")
    assert run(site, "db", query.replace(ip, "localhost")) == "7 17"
    assert "CREATE TABLE" in run(site, "db", "PGHOST=127.0.0.1 pg_dump -w -U ann 'my shop'")
    assert os.geteuid() != 0 or owner(site, "db") == "postgres"
    run(site, "db", "kill -INT 1")
    site.wait("pod/db", "jsonpath={.status.containerStatuses[0].restartCount}=1")
    site.wait("pod/db", "Ready")
    assert run(site, "db", f"PGPASSWORD=s3cret {query}") == "7 17"


def test_postgres_runs_as_any_user_and_does_not_start_without_a_password(site: Site) -> None:
    container = """image: postgres, securityContext: {runAsUser: 4321},
      env: [{name: PGDATA, value: /var/lib/postgresql/data/own},
        {name: POSTGRES_INITDB_ARGS, value: --no-sync},
        {name: POSTGRES_HOST_AUTH_METHOD, value: trust}]"""
    site.make(
        "Pod", "bad", "spec: {restartPolicy: Never, containers: [{name: c, image: postgres}]}"
    )
    ip = start(site, "db", container, "tcpSocket: {port: 5432}")
    query = f"psql -h {ip} -U postgres -Atc 'SHOW data_directory'"
    assert run(site, "db", query) == "/var/lib/postgresql/data/own"
    assert site.ended("bad")["exitCode"] == 1
    assert "Set POSTGRES_PASSWORD" in site.log("bad")


def test_a_volume_in_the_old_place_is_refused_only_if_the_tag_says_18(site: Site) -> None:
    rest = """volumeMounts: [{name: data, mountPath: /var/lib/postgresql/data}],
      env: [{name: POSTGRES_INITDB_ARGS, value: --no-sync}, {name: POSTGRES_PASSWORD, value: x}]"""
    volumes = "volumes: [{name: data, emptyDir: {}}]"
    containers = f"containers: [{{name: c, image: 'postgres:18', {rest}}}]"
    site.make("Pod", "new", f"spec: {{restartPolicy: Never, {volumes}, {containers}}}")
    start(site, "old", f"image: postgres, {rest}", "tcpSocket: {port: 5432}", volumes)
    query = "psql -U postgres -Atc 'SHOW data_directory'"
    assert run(site, "old", query) == "/var/lib/postgresql/data"
    assert site.ended("new")["exitCode"] == 1
    assert "Mount one volume at /var/lib/postgresql" in site.log("new")


@BOTH_NETWORKS
def test_each_key_value_server_has_its_own_port_user_and_data(site: Site) -> None:
    ping = "exec: {command: [redis-cli, ping]}"
    redis = start(site, "redis", "image: 'redis:7', args: [--appendonly, 'yes']", ping)
    flags = "env: [{name: VALKEY_EXTRA_FLAGS, value: --maxmemory 1mb}]"
    valkey = start(site, "valkey", f"image: valkey/valkey, {flags}", ping)
    cache = start(site, "cache", "image: memcached, args: [-m, '7']", "tcpSocket: {port: 11211}")
    assert run(site, "valkey", f"valkey-cli -h {redis} set a 1; valkey-cli exists a") == "OK 0"
    assert run(site, "redis", "redis-cli get a; ls /data") == "1 appendonlydir"
    assert run(site, "redis", f"redis-cli -h {valkey} config get maxmemory") == "maxmemory 1048576"
    stats = f"exec 3<>/dev/tcp/{cache}/11211; printf 'stats\\r\\nquit\\r\\n' >&3; cat <&3"
    assert f"limit_maxbytes {7 << 20}" in run(site, "redis", stats)
    assert run(site, "redis", "stat -c %a /data/appendonlydir") == "700"
    assert owner(site, "cache") == "memcache"
    assert os.geteuid() != 0 or owner(site, "redis") == "redis"


@pytest.mark.parametrize("is_installed", [True, False])
def test_nginx_serves_its_page_or_the_pods_site(
    site: Site, monkeypatch: pytest.MonkeyPatch, is_installed: bool
) -> None:
    if not is_installed:
        monkeypatch.setattr("kube_actors.node.runtimes.process.stock_images.locate", lambda _: None)
    template = "server { listen ${PORT}; root /srv/$SITE; add_header Path $uri; }"
    files = {"default.conf.template": template, "a.txt": "own", "9.envsh": "export SITE=shop"}
    site.make("ConfigMap", "site", data=files)
    container = """image: nginx, env: [{name: PORT, value: "81"}],
      volumeMounts: [{name: site, mountPath: /etc/nginx/templates},
        {name: site, mountPath: /docker-entrypoint.d}, {name: site, mountPath: /srv/shop}]"""
    volumes = "volumes: [{name: site, configMap: {name: site, defaultMode: 493}}]"
    plain = start(site, "plain", "image: 'nginx:1.27'", "httpGet: {port: 80}")
    own = start(site, "own", container, "httpGet: {port: 81, path: /a.txt}", volumes)
    assert "Welcome to nginx!" in run(site, "own", f"curl -s {plain}")
    answer = run(site, "plain", f"curl -si {own}:81/a.txt")
    assert answer.endswith("own")
    assert ("Path: /a.txt" in answer) == is_installed
    assert ("install the package nginx" in site.log("own")) != is_installed


def test_a_missing_program_names_its_package_and_spares_other_commands(
    site: Site, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("kube_actors.node.runtimes.process.stock_images.locate", lambda _: None)
    site.make("Pod", "db", "spec: {containers: [{name: c, image: postgres}]}")
    start(site, "other", "image: postgres, command: [sleep, '99']", "exec: {command: ['true']}")
    waiting = "{.status.containerStatuses[0].state.waiting.reason}"
    pod = site.wait("pod/db", f"jsonpath={waiting}=CreateContainerError")
    assert "install the package postgresql" in str(pod["status"]["containerStatuses"])


def test_an_entry_builds_on_a_stock_server_and_reaches_a_scripted_pod(site: Site) -> None:
    container = "image: own-redis, volumeMounts: [{name: v, mountPath: /home/own/v}]"
    volumes = "volumes: [{name: v, hostPath: {path: /v, type: DirectoryOrCreate}}]"
    ip = start(site, "own", container, "tcpSocket: {port: 7000}", volumes)
    assert run(site, "own", "touch file; ls") == "file v"
    assert (site.cluster.cluster._run.resources.files / "nodes/node-1/host/v").is_dir()
    other = start(site, "other", "image: scripted, args: ['81', '82']", "httpGet: {port: 81}")
    assert (
        run(site, "own", f"id -un; pwd; redis-cli -h {ip} -p 7000 ping") == "redis /home/own PONG"
    )
    assert run(site, "own", f"curl -sw '%{{http_code}}' {other}:82/any") == "200"


def test_busybox_has_the_applets_that_the_machine_lacks(site: Site) -> None:
    start(site, "box", "image: busybox, args: [sleep, '99']", "exec: {command: ['true']}")
    assert run(site, "box", "usleep 1 && echo slept") == "slept"
