"""More of the contract: what a node keeps on its disk, for whom, and how much a pod may add."""

import pytest

from tests.node.real.site import IMAGE, Site
from tests.node.real.test_contract import MODES, VOLUME

pytestmark = pytest.mark.system

FILL = "head -c 3000000 /dev/urandom >%s; exec sleep 999"
LIMIT = "resources: {limits: {ephemeral-storage: %s}}"
EMPTY = "volumes: [{name: v, emptyDir: {sizeLimit: %s}}]"


@pytest.fixture(scope="module", params=MODES[::2])
def mode(request: pytest.FixtureRequest) -> str:
    return str(request.param)


def test_a_node_that_runs_images_lists_them(site: Site) -> None:
    def sizes() -> dict[str, int]:
        listed = site.cluster.get("nodes", "node-1")["status"].get("images", ())
        return {name: each["sizeBytes"] for each in listed for name in each["names"]}

    site.comes(lambda: sizes().get(IMAGE, 0) > 100_000, not site.mode.startswith("process"))


def test_who_writes_more_than_he_may_is_evicted_and_his_files_go(site: Site) -> None:
    within = site.running("within", FILL % "/v/f", f"{VOLUME}, {LIMIT % '4Mi'}", EMPTY % "4Mi")
    site.pod("volume", FILL % "/v/f", VOLUME, EMPTY % "1Mi")
    site.pod("root", FILL % "/tmp/f", LIMIT % "1Mi")
    for name, said in (("volume", 'volume "v" exceeds'), ("root", "limit of containers 1Mi")):
        status = site.wait(f"pod/{name}", "jsonpath={.status.reason}=Evicted")["status"]
        assert said in status["message"]
        assert "DisruptionTarget" not in str(status["conditions"])
    files = site.cluster.cluster._files
    site.comes(lambda: [e.name for e in files.glob("nodes/*/pods/*")], [within["metadata"]["uid"]])
    assert (site.get("pods", "within")["status"]["phase"], site.events("NotEnforced")) == (
        "Running",
        [],
    )
    assert site.get("pods", "root")["status"]["containerStatuses"][0]["state"]["terminated"]


def test_a_token_is_for_the_one_user_of_a_pod_alone(site: Site) -> None:
    if not site.mode.startswith("process"):
        site.needs_root()
    token = "/var/run/secrets/kubernetes.io/serviceaccount/token"
    script = f"stat -Lc '%a %u' {token}; head -c 2 {token}"
    assert site.says(script, "securityContext: {runAsUser: 5}") == "600 5 ey"
