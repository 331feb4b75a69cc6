"""Entry points of defaulting, and the table of defaulting functions by kind.

Defaulting runs on every incoming object before validation, and again on the result of a patch. It
is idempotent and never mutates its argument. Defaults that need a clock, an address pool or another
object belong to admission instead.
"""

from kube_actors.api.copy_on_write import Edit, edited, filled
from kube_actors.api.defaults import cluster, network, pods, workloads
from kube_actors.api.defaults.zero_values import held
from kube_actors.api.kinds import Kind, Object

_ADMISSION = "admissionregistration.k8s.io/v1"


def _in_spec(edit: Edit) -> Edit:
    return lambda obj: edited(obj, "spec", edit)


_RULES: dict[tuple[str, str], Edit] = {
    ("v1", "Pod"): pods.pod,
    ("v1", "PodTemplate"): workloads.with_template,
    ("v1", "ReplicationController"): workloads.replication_controller,
    ("v1", "Service"): network.service,
    ("v1", "Endpoints"): network.endpoints,
    ("v1", "Secret"): cluster.secret,
    ("v1", "Namespace"): cluster.namespace,
    ("v1", "Node"): cluster.node,
    ("v1", "LimitRange"): cluster.limit_range,
    ("v1", "PersistentVolume"): cluster.persistent_volume,
    ("v1", "PersistentVolumeClaim"): cluster.persistent_volume_claim,
    ("apps/v1", "Deployment"): _in_spec(workloads.deployment_spec),
    ("apps/v1", "ReplicaSet"): workloads.replica_set,
    ("apps/v1", "StatefulSet"): _in_spec(workloads.stateful_set_spec),
    ("apps/v1", "DaemonSet"): workloads.daemon_set,
    ("batch/v1", "Job"): workloads.job,
    ("batch/v1", "CronJob"): _in_spec(workloads.cron_job_spec),
    ("autoscaling/v2", "HorizontalPodAutoscaler"): _in_spec(workloads.autoscaler_spec),
    ("autoscaling/v1", "HorizontalPodAutoscaler"): workloads.autoscaler_v1,
    ("certificates.k8s.io/v1", "PodCertificateRequest"): _in_spec(
        lambda spec: filled(spec, {"maxExpirationSeconds": 86400})
    ),
    ("discovery.k8s.io/v1", "EndpointSlice"): network.endpoint_slice,
    ("networking.k8s.io/v1", "NetworkPolicy"): _in_spec(network.network_policy_spec),
    ("networking.k8s.io/v1", "IngressClass"): network.ingress_class,
    ("rbac.authorization.k8s.io/v1", "RoleBinding"): cluster.role_binding,
    ("rbac.authorization.k8s.io/v1", "ClusterRoleBinding"): cluster.role_binding,
    ("storage.k8s.io/v1", "StorageClass"): cluster.storage_class,
    ("storage.k8s.io/v1", "CSIDriver"): cluster.csi_driver,
    ("scheduling.k8s.io/v1", "PriorityClass"): cluster.priority_class,
    (_ADMISSION, "MutatingWebhookConfiguration"): cluster.mutating_webhooks,
    (_ADMISSION, "ValidatingWebhookConfiguration"): cluster.validating_webhooks,
    (_ADMISSION, "MutatingAdmissionPolicy"): cluster.admission_policy,
    (_ADMISSION, "ValidatingAdmissionPolicy"): cluster.admission_policy,
    (_ADMISSION, "MutatingAdmissionPolicyBinding"): cluster.admission_policy_binding,
    (_ADMISSION, "ValidatingAdmissionPolicyBinding"): cluster.admission_policy_binding,
    ("apiextensions.k8s.io/v1", "CustomResourceDefinition"): _in_spec(cluster.definition_spec),
    ("apiregistration.k8s.io/v1", "APIService"): cluster.api_service,
    ("flowcontrol.apiserver.k8s.io/v1", "FlowSchema"): cluster.flow_schema,
    ("flowcontrol.apiserver.k8s.io/v1", "PriorityLevelConfiguration"): _in_spec(
        cluster.priority_level_spec
    ),
    ("resource.k8s.io/v1", "ResourceClaim"): cluster.resource_claim,
    ("resource.k8s.io/v1", "ResourceClaimTemplate"): cluster.resource_claim_template,
}


def apply_defaults(kind: Kind, obj: Object) -> Object:
    """Return an object with its kind's defaults applied; the same object if nothing is missing.

    ``obj`` must have the structure of its kind (``schema.validate_structure``).
    """
    obj = held(kind.schema, obj)
    rule = _RULES.get((kind.api_version, kind.kind))
    return rule(obj) if rule else obj


def default_status(kind: Kind, status: Object) -> Object:
    """Apply a built-in kind's defaults to a status alone, without the rest of the object."""
    found: Object = apply_defaults(kind, {"status": status})["status"]
    return found
