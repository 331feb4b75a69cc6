"""Volumes as containers see them; see docs/differences.md."""

import json
import sys
import tempfile
import time
from pathlib import Path

import psutil
import pytest

from kube_actors.api import StatusError
from tests.apiserver.admission.test_trust_bundles import ROOT
from tests.node.real.site import Site, box
from tests.support.pod_certificates import SIGNER, issued

pytestmark = pytest.mark.system

MOUNT = "volumeMounts: [{name: v, mountPath: /v}, {name: v, mountPath: /again}]"
WHO = pytest.mark.parametrize("uid", [0, 1000])
FORMS = pytest.mark.parametrize("projected", [False, True])
KINDS = pytest.mark.parametrize("kind", ["configMap", "secret"])


@pytest.fixture(scope="module")
def zones() -> str:
    return "a"


def volume(kind: str, fields: str, projected: bool, mode: int = 0o644, name: str = "v") -> str:
    if projected:
        kind, fields = "projected", f"sources: [{{{kind}: {{{fields}}}}}]"
    fields = fields.replace("name:", "secretName:", kind == "secret")
    return f"{{name: {name}, {kind}: {{defaultMode: {mode}, {fields}}}}}"


def put(site: Site, kind: str, name: str, text: str, more: str = "") -> None:
    field = "stringData" if kind == "secret" else "data"
    site.make(kind[0].upper() + kind[1:], name, f"{field}: {{k: '{text} '}}, {more}")


@WHO
@FORMS
@KINDS
def test_keys_are_files_with_their_paths_and_modes(
    site: Site, kind: str, projected: bool, uid: int
) -> None:
    put(site, kind, "m", site.namespace)
    mapped = "name: m, items: [{key: k, path: a/b}, {key: k, path: c, mode: 0400}]"
    volumes = (volume(kind, mapped, projected), volume(kind, "name: m", projected, 0o444, "w"))
    mounts = MOUNT.replace("[", "[{name: w, mountPath: /w}, ")
    spec = f"securityContext: {{runAsUser: {uid}}}, volumes: [{', '.join(volumes)}]"
    said = site.says(
        "cat /v/a/b /again/a/b /w/k; stat -Lc %a /v/a/b /v/c /w/k; ls /v", mounts, spec
    )
    assert said == f"{site.namespace} " * 3 + "644 400 444 a c"


def test_a_projection_belongs_to_the_pods_group(site: Site) -> None:
    site.needs_root()
    put(site, "secret", "m", "text")
    spec = "securityContext: {runAsUser: 5, runAsGroup: 6, fsGroup: 7}, "
    spec += f"volumes: [{volume('secret', 'name: m', True, 0o440)}]"
    assert site.says("stat -Lc '%a %g' /v/k; cat /v/k", MOUNT, spec) == "440 7 text"


def test_a_token_is_for_the_pods_group_alone(site: Site) -> None:
    site.needs_root()
    spec = "securityContext: {runAsUser: 5, runAsGroup: 6, fsGroup: 7}"
    token = "/var/run/secrets/kubernetes.io/serviceaccount/token"
    assert site.says(f"stat -Lc '%a %g' {token}; head -c 2 {token}", "", spec) == "640 7 ey"


@FORMS
@KINDS
def test_files_come_change_and_go_with_their_object(site: Site, kind: str, projected: bool) -> None:
    site.running(
        "a",
        "exec sleep 999",
        MOUNT,
        f"volumes: [{volume(kind, 'name: m, optional: true', projected)}]",
    )
    for text in ("one", "two"):
        put(site, kind, "m", text, f"immutable: {text == 'two'}")
        site.comes(lambda: site.exec("a", "cat /v/k"), text)
    with pytest.raises(StatusError, match="immutable"):
        put(site, kind, "m", "three", "immutable: true")
    site.cluster.delete(kind, "m", site.namespace)
    site.comes(lambda: site.exec("a", "ls /v"), "")


@FORMS
@pytest.mark.parametrize(
    ("resources", "wanted"),
    [
        ("", f"{psutil.cpu_count()} {psutil.virtual_memory().total >> 20 << 20} 0 0"),
        ("limits: {cpu: 2, memory: 64M}, requests: {cpu: 1m, memory: 1M}", "2 64000000 1 1000000"),
    ],
)
def test_a_pod_reads_of_itself(site: Site, projected: bool, resources: str, wanted: str) -> None:
    amounts = [f"{which}.{what}" for which in ("limits", "requests") for what in ("cpu", "memory")]
    refs = {each: f"resourceFieldRef: {{containerName: c, resource: {each}}}" for each in amounts}
    env = ", ".join(f"{{name: R{n}, valueFrom: {{{ref}}}}}" for n, ref in enumerate(refs.values()))
    refs |= {
        each: f"mode: 0600, fieldRef: {{fieldPath: metadata.{each}}}"
        for each in ("name", "labels", "annotations")
    }
    items = ", ".join(f"{{path: {path}, {ref}}}" for path, ref in refs.items())
    spec = f"volumes: [{volume('downwardAPI', f'items: [{items}]', projected, 0o400)}]"
    site.running("a", "exec sleep 999", f"{MOUNT}, resources: {{{resources}}}, env: [{env}]", spec)
    script = "cd /v; grep -h . *.* name; stat -Lc %a name limits.cpu; echo $R0 $R1 $R2 $R3"
    assert site.exec("a", script) == f"{wanted} a 600 400 {wanted}"
    site.patch("pods", "a", "metadata: {labels: {x: one}, annotations: {x: two}}")
    site.comes(lambda: site.exec("a", "grep -h ^x /v/labels /v/annotations"), 'x="one" x="two"')


@WHO
@pytest.mark.parametrize("medium", ["", "Memory"])
def test_an_empty_directory_is_everybodys_in_the_pod(site: Site, medium: str, uid: int) -> None:
    script = "cd /v; for m in 644 666 777; do echo > $m; chmod $m $m; done; exec sleep 999"
    spec = f"securityContext: {{runAsUser: {uid}}}, "
    spec += f"volumes: [{{name: v, emptyDir: {{medium: '{medium}'}}}}]"
    part = MOUNT.replace("/again", "/again, subPathExpr: 'x/$(A)'") + ", env: [{name: A, value: z}]"
    site.running("a", "exec sleep 999", part, spec, box("d", script, MOUNT))
    site.comes(lambda: site.exec("a", "stat -c %a /v /v/???"), "777 644 666 777")
    assert site.exec("a", "touch /again/f; ls /v/x/z") == "f"
    assert site.exec("a", "stat -fc %T /v") == "tmpfs" or not medium


def test_many_sources_lie_together_and_one_file_of_each_may_cover_another(site: Site) -> None:
    put(site, "configMap", "m", "map", "binaryData: {b: /wA=}")
    put(site, "secret", "m", "secret")
    sources = {
        "configMap": "name: m",
        "secret": "name: m, items: [{key: k, path: s}]",
        "downwardAPI": "items: [{path: d, fieldRef: {fieldPath: metadata.namespace}}]",
    }
    volumes = [volume(kind, said, False, name=kind[0]) for kind, said in sources.items()]
    volumes += [volume("configMap", "name: m", False, name=f"m{n}") for n in range(50)]
    together = ", ".join(f"{{{kind}: {{{said}}}}}" for kind, said in sources.items())
    parts = (
        ("v", "", "/v"),
        ("c", "k", "/etc/group"),
        ("s", "s", "/1"),
        ("v", "k", "/2"),
        ("d", "d", "/3"),
    )
    mounts = [
        f"{{name: {name}, subPath: '{part}', mountPath: {path}}}" for name, part, path in parts
    ]
    mounts += [f"{{name: m{n}, mountPath: /m/{n}}}" for n in range(50)]
    said = site.says(
        "ls /v; xxd -p /v/b; cat /m/*/k | wc -w; cat /etc/group /1 /2 /3",
        f"volumeMounts: [{', '.join(mounts)}]",
        f"volumes: [{{name: v, projected: {{sources: [{together}]}}}}, {', '.join(volumes)}]",
    )
    assert said == f"b d k s ff00 50 map secret map {site.namespace}"


@pytest.mark.parametrize("part", ["/tmp", ".."])
def test_a_part_that_leads_out_waits_until_it_is_mended(site: Site, part: str) -> None:
    site.make("ConfigMap", "m", f"data: {{A: '{part}'}}")
    container = "envFrom: [{configMapRef: {name: m}}], " + MOUNT.replace(
        "/again", "/again, subPathExpr: $(A)"
    )
    site.pod("a", "ls /v", container, "volumes: [{name: v, emptyDir: {}}]")
    site.wait("pod/a", lambda pod: "must stay inside" in str(pod["status"]))
    site.make("ConfigMap", "m", "data: {A: good}")
    assert (site.ended("a")["exitCode"], site.log("a")) == (0, "good")


def test_trust_bundles_are_one_file_that_follows_them(site: Site) -> None:
    def publish(name: str, text: str, live: str) -> None:
        spec = {"signerName": "a.io/s", "trustBundle": f"a comment\n{text}"}
        site.make(
            "ClusterTrustBundle",
            f"a.io:s:{name}",
            f"metadata: {{labels: {{live: {live}}}}}",
            spec=spec,
        )

    chosen = "signerName: a.io/s, labelSelector: {matchLabels: {live: now}}, path: ca"
    absent = "name: none, optional: true, path: none"
    sources = ", ".join(f"{{clusterTrustBundle: {{{each}}}}}" for each in (chosen, absent))
    other = site.cluster.cluster.keys.authority.certificate_pem.decode()
    publish("a", ROOT, "now")
    publish("b", ROOT + other, "later")
    volumes = f"volumes: [{{name: v, projected: {{sources: [{sources}]}}}}]"
    site.running("p", "exec sleep 999", "volumeMounts: [{name: v, mountPath: /v}]", volumes)
    assert site.exec("p", "cat /v/ca /v/none").split() == ROOT.split()
    publish("b", ROOT + other, "now")
    site.comes(lambda: site.exec("p", "grep -c BEGIN /v/ca"), "2")


def test_a_pod_starts_with_the_certificate_that_a_signer_has_issued(site: Site) -> None:
    files = "credentialBundlePath: both, keyPath: key, certificateChainPath: chain"
    source = f"{{podCertificate: {{signerName: {SIGNER}, keyType: RSA3072, {files}}}}}"
    volumes = f"volumes: [{{name: v, projected: {{sources: [{source}]}}}}]"
    site.pod(
        "p", "cat /v/key /v/chain /v/both", "volumeMounts: [{name: v, mountPath: /v}]", volumes
    )
    site.comes(lambda: len(site.names("podcertificaterequests")), 1)
    (request,) = site.cluster.items("podcertificaterequests", site.namespace)
    status = issued(request["spec"], time.time())
    name, patch = request["metadata"]["name"], json.dumps({"status": status})
    site.patch("podcertificaterequests", name, patch[1:-1], subresource="status")
    assert site.ended("p")["exitCode"] == 0
    assert site.log("p").count("BEGIN PRIVATE KEY") == 2
    assert site.log("p").count(" ".join(status["certificateChain"].split())) == 2


COVERED = [
    pytest.param(Path(sys.prefix), id="the environment"),
    pytest.param(Path(sys.prefix).parent, id="the project"),
    pytest.param(Path(*Path(sys.prefix).parts[:2]), id="its top directory"),
    pytest.param(Path(tempfile.gettempdir()), id="the temporary directory"),
]


@pytest.mark.parametrize("path", [each for each in COVERED if sys.prefix != sys.base_prefix])
@pytest.mark.parametrize("kind", ["configMap", "emptyDir", "hostPath"])
def test_a_volume_may_cover_the_python_of_the_cluster(
    site: Site, kind: str, path: Path, tmp_path: Path
) -> None:
    put(site, "configMap", "m", "text")
    (tmp_path / "k").write_text("text")
    fields = {"configMap": "name: m", "emptyDir": "", "hostPath": f"path: {tmp_path}"}[kind]
    mounts = f"volumeMounts: [{{name: v, mountPath: {path}, readOnly: {kind != 'emptyDir'}}}]"
    spec = f"volumes: [{{name: v, {kind}: {{{fields}}}}}]"
    script = f'{sys.executable} -c "import attrs; print(attrs.__name__)"; cat {path}/k 2>&- || :'
    assert site.says(script, mounts, spec) == ("attrs" if kind == "emptyDir" else "attrs text")
    assert list(tmp_path.iterdir()) == [tmp_path / "k"]


def test_a_volume_may_be_mounted_inside_a_config_map(site: Site) -> None:
    put(site, "configMap", "m", "text")
    mounts = "volumeMounts: [{name: v, mountPath: /v}, {name: v, mountPath: /v/a/b}]"
    spec = "volumes: [{name: v, configMap: {name: m}}]"
    assert site.says("cat /v/k /v/a/b/k", mounts, spec) == "text text"
