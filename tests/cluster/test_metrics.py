"""Every component tells Prometheus its numbers, by the names that Kubernetes and etcd give them."""

import anyio
import attrs
import pytest
from prometheus_client.parser import text_string_to_metric_families

from kube_actors import Cluster, NodeSpec
from tests.apiserver.endpoints.test_endpoints import Exchange

pytestmark = pytest.mark.anyio


@attrs.frozen
class Numbers:
    """Samples by name, with their labels."""

    found: dict[str, list[tuple[dict[str, str], float]]]

    @classmethod
    def read(cls, text: str) -> "Numbers":
        """Parse; every family has a type and a meaning, and no sample stands twice."""
        found: dict[str, list[tuple[dict[str, str], float]]] = {}
        for family in text_string_to_metric_families(text):
            assert family.type in ("counter", "gauge", "histogram"), family.name
            assert family.documentation.endswith("."), family.name
            for sample in family.samples:
                series = found.setdefault(sample.name, [])
                assert sample.labels not in [labels for labels, _ in series], sample
                series.append((sample.labels, sample.value))
        return cls(found)

    def sum(self, name: str, /, **labels: str) -> float:
        chosen = [value for has, value in self.found[name] if labels.items() <= has.items()]
        assert chosen, (name, labels, self.found[name])
        return sum(chosen)


@pytest.mark.system
async def test_each_component_tells_its_numbers() -> None:
    nodes = [NodeSpec(name="a", runtime="simulated")]
    async with Cluster(masters=1, nodes=nodes, listen=None) as cluster:
        container = {"name": "c", "image": "any"}
        labels = {"app": "web"}
        template = {"metadata": {"labels": labels}, "spec": {"containers": [container]}}
        web = {
            "apiVersion": "apps/v1",
            "kind": "Deployment",
            "metadata": {"name": "web"},
            "spec": {"replicas": 2, "selector": {"matchLabels": labels}, "template": template},
        }
        await cluster.client.apply(web)
        await cluster.wait_for("deployment/web", "Available")

        async def scrape(path: str) -> Numbers:
            done = await Exchange("GET", path).run(cluster.app)
            assert done.status == 200, done.body
            return Numbers.read(done.body.decode())

        await anyio.sleep(0.777)
        listed = await Exchange("GET", "/api/v1/endpoints").run(cluster.app)
        api = await scrape("/metrics")
        assert api.sum("apiserver_requested_deprecated_apis", resource="endpoints") == 1
        assert api.sum("apiserver_response_sizes_sum", resource="endpoints") >= len(listed.body) - 1
        assert api.sum("process_resident_memory_bytes") > api.sum("apiserver_storage_size_bytes")
        posted = {"verb": "POST", "resource": "pods", "scope": "namespace", "version": "v1"}
        assert api.sum("apiserver_request_total", code="201", **posted) >= 2
        assert api.sum("apiserver_request_duration_seconds_count", **posted) >= 2
        judged = {"verb": "POST", "resource": "pods", "component": "apiserver"}
        assert api.sum("apiserver_request_sli_duration_seconds_count", **judged) >= 2
        created = {"operation": "create", "resource": "pods"}
        assert api.sum("etcd_request_duration_seconds_count", **created) == 2
        assert api.sum("kubernetes_build_info", major="1") == 1
        assert api.sum("apiserver_storage_objects", resource="deployments.apps") == 1
        assert api.sum("apiserver_resource_objects", resource="pods", group="") == 2
        assert api.sum("apiserver_longrunning_requests", resource="pods", verb="WATCH") >= 1
        # This very request, and what the components ask at the same moment.
        assert api.sum("apiserver_current_inflight_requests", request_kind="readOnly") >= 1
        assert api.sum("apiserver_current_inflight_requests") < 10
        level = {"priority_level": "exempt"}
        assert api.sum("apiserver_flowcontrol_dispatched_requests_total", **level) >= 1

        store = await scrape("/metrics/store/1")
        assert store.sum("etcd_server_has_leader") == 1
        assert store.sum("etcd_server_leader_changes_seen_total") == 1
        assert store.sum("etcd_server_proposals_failed_total") == 0
        assert store.sum("etcd_server_proposals_committed_total") > 10
        assert store.sum("etcd_mvcc_db_total_size_in_bytes") > 1000

        controllers = await scrape("/metrics/controllers/1")
        assert controllers.sum("workqueue_adds_total", name="deployment") >= 1
        assert controllers.sum("workqueue_work_duration_seconds_count", name="deployment") >= 1
        assert controllers.sum("workqueue_depth", name="deployment") == 0
        assert controllers.sum("rest_client_requests_total", code="201", method="POST") >= 2

        scheduler = await scrape("/metrics/scheduler/1")
        result = {"profile": "default-scheduler", "result": "scheduled"}
        assert scheduler.sum("scheduler_schedule_attempts_total", **result) == 2
        assert scheduler.sum("scheduler_scheduling_attempt_duration_seconds_count", **result) == 2
        assert scheduler.sum("scheduler_pending_pods", queue="active") == 0

        kubelet = await scrape("/metrics/kubelet/a")
        assert kubelet.sum("kubelet_node_name", node="a") == 1
        assert kubelet.sum("kubelet_running_pods") == 2
        assert kubelet.sum("kubelet_pod_start_duration_seconds_count") == 2
        started = {"operation_type": "start_container"}
        assert kubelet.sum("kubelet_runtime_operations_total", **started) == 2
        assert kubelet.sum("kubelet_running_containers", container_state="running") == 2
