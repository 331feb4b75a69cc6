"""Entry points of validation: dispatch by kind for creates and updates.

Objects must be structurally valid and defaulted. Each kind has a small function in this package;
causes come in Kubernetes' order, and an empty list means valid.
"""

from collections.abc import Callable

from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.kinds import Kind, Object
from kube_actors.api.validation import (
    access,
    admission,
    batch,
    certificates,
    cluster,
    configuration,
    devices,
    drivers,
    events,
    flow_control,
    limits,
    registrations,
    scaling,
    statuses,
    storage,
    workloads,
)
from kube_actors.api.validation.custom import (
    custom_on_create,
    custom_on_update,
    definition,
    definition_status,
    definition_update,
)
from kube_actors.api.validation.metadata import (
    known_finalizers,
    metadata_on_create,
    metadata_on_update,
)
from kube_actors.api.validation.networking import addresses, ingresses, policies, services
from kube_actors.api.validation.numbers import immutable
from kube_actors.api.validation.pods import pods
from kube_actors.api.validation.pods import updates as pod_updates
from kube_actors.api.validation.script_annotations import script_annotations

_RBAC = "rbac.authorization.k8s.io"
_ADMISSION = "admissionregistration.k8s.io"
_FLOW = "flowcontrol.apiserver.k8s.io"
_Check = Callable[[Tree], Causes]
_UpdateCheck = Callable[[Tree, Tree], Causes]

_CHECKS: dict[tuple[str, str], _Check] = {
    ("", "Binding"): cluster.binding,
    ("", "ConfigMap"): configuration.config_map,
    ("", "Endpoints"): services.endpoints,
    ("", "Event"): events.any_event,
    ("", "LimitRange"): limits.limit_range,
    ("", "Namespace"): cluster.namespace,
    ("", "Node"): cluster.node,
    ("", "PersistentVolume"): storage.persistent_volume,
    ("", "PersistentVolumeClaim"): storage.claim,
    ("", "Pod"): pods.pod,
    ("", "PodTemplate"): lambda obj: pods.template(obj.get("template"), "template"),
    ("", "ReplicationController"): workloads.replication_controller,
    ("", "ResourceQuota"): limits.resource_quota,
    ("", "Secret"): configuration.secret,
    ("", "Service"): services.service,
    (_ADMISSION, "MutatingAdmissionPolicy"): admission.mutating_policy,
    (_ADMISSION, "MutatingAdmissionPolicyBinding"): admission.policy_binding,
    (_ADMISSION, "MutatingWebhookConfiguration"): admission.webhook_configuration,
    (_ADMISSION, "ValidatingAdmissionPolicy"): admission.validating_policy,
    (_ADMISSION, "ValidatingAdmissionPolicyBinding"): admission.validating_policy_binding,
    (_ADMISSION, "ValidatingWebhookConfiguration"): admission.webhook_configuration,
    ("apiextensions.k8s.io", "CustomResourceDefinition"): definition,
    ("apiregistration.k8s.io", "APIService"): registrations.api_service,
    ("apps", "ControllerRevision"): workloads.controller_revision,
    ("apps", "DaemonSet"): workloads.daemon_set,
    ("apps", "Deployment"): workloads.deployment,
    ("apps", "ReplicaSet"): workloads.replica_set,
    ("apps", "StatefulSet"): workloads.stateful_set,
    ("autoscaling", "HorizontalPodAutoscaler"): scaling.autoscaler,
    ("autoscaling", "Scale"): workloads.scale,
    ("batch", "CronJob"): batch.cron_job,
    ("batch", "Job"): batch.job,
    ("certificates.k8s.io", "CertificateSigningRequest"): certificates.signing_request,
    ("certificates.k8s.io", "ClusterTrustBundle"): certificates.trust_bundle,
    ("certificates.k8s.io", "PodCertificateRequest"): certificates.pod_certificate_request,
    ("coordination.k8s.io", "Lease"): cluster.lease,
    ("discovery.k8s.io", "EndpointSlice"): services.endpoint_slice,
    ("events.k8s.io", "Event"): events.any_event,
    (_FLOW, "FlowSchema"): flow_control.flow_schema,
    (_FLOW, "PriorityLevelConfiguration"): flow_control.priority_level,
    ("networking.k8s.io", "IPAddress"): addresses.ip_address,
    ("networking.k8s.io", "Ingress"): ingresses.ingress,
    ("networking.k8s.io", "IngressClass"): ingresses.ingress_class,
    ("networking.k8s.io", "NetworkPolicy"): policies.network_policy,
    ("networking.k8s.io", "ServiceCIDR"): addresses.service_cidr,
    ("node.k8s.io", "RuntimeClass"): cluster.runtime_class,
    ("policy", "PodDisruptionBudget"): scaling.disruption_budget,
    ("resource.k8s.io", "DeviceClass"): devices.device_class,
    ("resource.k8s.io", "DeviceTaintRule"): devices.taint_rule,
    ("resource.k8s.io", "ResourceClaim"): devices.claim,
    ("resource.k8s.io", "ResourceClaimTemplate"): devices.claim_template,
    ("resource.k8s.io", "ResourceSlice"): devices.resource_slice,
    (_RBAC, "ClusterRole"): access.cluster_role,
    (_RBAC, "ClusterRoleBinding"): access.cluster_role_binding,
    (_RBAC, "Role"): access.role,
    (_RBAC, "RoleBinding"): access.role_binding,
    ("scheduling.k8s.io", "PriorityClass"): cluster.priority_class,
    ("storage.k8s.io", "CSIDriver"): drivers.csi_driver,
    ("storage.k8s.io", "CSINode"): drivers.csi_node,
    ("storage.k8s.io", "CSIStorageCapacity"): drivers.storage_capacity,
    ("storage.k8s.io", "StorageClass"): storage.storage_class,
    ("storage.k8s.io", "VolumeAttachment"): drivers.attachment,
    ("storage.k8s.io", "VolumeAttributesClass"): drivers.attributes_class,
    ("storagemigration.k8s.io", "StorageVersionMigration"): registrations.migration,
}

# Update checks, mainly for immutable fields. Kinds that need only ``_CHECKS`` are omitted.
# Source: Kubernetes' ``Validate<Kind>Update``.
_UPDATES: dict[tuple[str, str], _UpdateCheck] = {
    ("", "ConfigMap"): configuration.config_map_update,
    ("", "Node"): cluster.node_update,
    ("", "PersistentVolume"): storage.persistent_volume_update,
    ("", "PersistentVolumeClaim"): storage.claim_update,
    ("", "Pod"): pod_updates.pod_update,
    ("", "ResourceQuota"): limits.resource_quota_update,
    ("", "Secret"): configuration.secret_update,
    ("", "Service"): services.service_update,
    ("apiextensions.k8s.io", "CustomResourceDefinition"): definition_update,
    ("apps", "ControllerRevision"): immutable("data"),
    ("apps", "DaemonSet"): immutable("spec.selector"),
    ("apps", "Deployment"): immutable("spec.selector"),
    ("apps", "ReplicaSet"): immutable("spec.selector"),
    ("apps", "StatefulSet"): immutable(
        "spec.selector", "spec.volumeClaimTemplates", "spec.serviceName", "spec.podManagementPolicy"
    ),
    ("batch", "Job"): batch.job_update,
    ("certificates.k8s.io", "ClusterTrustBundle"): immutable("spec.signerName", unset=""),
    ("certificates.k8s.io", "PodCertificateRequest"): immutable("spec"),
    ("discovery.k8s.io", "EndpointSlice"): immutable("addressType"),
    ("events.k8s.io", "Event"): events.event_update,
    ("networking.k8s.io", "IPAddress"): immutable("spec.parentRef"),
    ("networking.k8s.io", "IngressClass"): immutable("spec.controller", unset=""),
    ("networking.k8s.io", "ServiceCIDR"): addresses.service_cidr_update,
    ("node.k8s.io", "RuntimeClass"): immutable("handler"),
    ("resource.k8s.io", "ResourceClaim"): drivers.spec_update,
    ("resource.k8s.io", "ResourceClaimTemplate"): drivers.spec_update,
    ("resource.k8s.io", "ResourceSlice"): immutable(
        "spec.pool.name", "spec.driver", "spec.nodeName"
    ),
    (_RBAC, "ClusterRoleBinding"): immutable("roleRef"),
    (_RBAC, "RoleBinding"): immutable("roleRef"),
    ("scheduling.k8s.io", "PriorityClass"): cluster.priority_class_update,
    ("storage.k8s.io", "CSIDriver"): immutable("spec.attachRequired", "spec.volumeLifecycleModes"),
    ("storage.k8s.io", "CSINode"): drivers.csi_node_update,
    ("storage.k8s.io", "CSIStorageCapacity"): immutable("nodeTopology", "storageClassName"),
    ("storage.k8s.io", "StorageClass"): immutable(
        "parameters", "provisioner", "reclaimPolicy", "volumeBindingMode"
    ),
    ("storage.k8s.io", "VolumeAttachment"): drivers.spec_update,
    ("storage.k8s.io", "VolumeAttributesClass"): drivers.attributes_class_update,
    ("storagemigration.k8s.io", "StorageVersionMigration"): drivers.spec_update,
}
_ONLY_NEW: dict[tuple[str, str], _Check] = {
    ("events.k8s.io", "Event"): events.new_event,
    ("networking.k8s.io", "Ingress"): ingresses.new_ingress,
}
# Kinds that skip ``_CHECKS`` on update, because their update check covers all that may change.
_NOT_RECHECKED = {
    ("", "Pod"),
    ("networking.k8s.io", "ServiceCIDR"),
    ("resource.k8s.io", "ResourceClaim"),
    ("resource.k8s.io", "ResourceClaimTemplate"),
    ("scheduling.k8s.io", "PriorityClass"),
    ("certificates.k8s.io", "PodCertificateRequest"),
    ("apiextensions.k8s.io", "CustomResourceDefinition"),
}
# Groups that use only apimachinery's metadata checks, which allow unqualified finalizer names.
_ANY_FINALIZER = {"apiextensions.k8s.io", "apiregistration.k8s.io", "coordination.k8s.io"}
_ANY_FINALIZER |= {_ADMISSION, "node.k8s.io", "policy"}
_SUBRESOURCES: dict[tuple[str, str, str], _UpdateCheck] = {
    ("apiextensions.k8s.io", "CustomResourceDefinition", "status"): definition_status,
    ("", "Pod", "status"): pod_updates.pod_status_update,
    ("", "Pod", "ephemeralcontainers"): pod_updates.ephemeral_containers_update,
    ("", "Pod", "resize"): pod_updates.resize_update,
    ("", "ResourceQuota", "status"): limits.resource_quota_status_update,
    ("", "Namespace", "status"): statuses.namespace,
    ("", "Node", "status"): statuses.machine,
    ("", "PersistentVolumeClaim", "status"): statuses.claim,
    ("", "ReplicationController", "status"): statuses.replicas,
    ("", "Service", "status"): statuses.load_balancer,
    ("apps", "DaemonSet", "status"): statuses.counts,
    ("apps", "Deployment", "status"): statuses.replicas,
    ("apps", "ReplicaSet", "status"): statuses.replicas,
    ("apps", "StatefulSet", "status"): statuses.replicas,
    ("autoscaling", "HorizontalPodAutoscaler", "status"): statuses.autoscaler,
    ("batch", "Job", "status"): batch.job_status,
    ("certificates.k8s.io", "PodCertificateRequest", "status"): certificates.pod_certificate_status,
    ("networking.k8s.io", "Ingress", "status"): statuses.load_balancer,
    ("policy", "PodDisruptionBudget", "status"): statuses.disruption_budget,
    ("resource.k8s.io", "DeviceTaintRule", "status"): devices.taint_rule_status,
    ("resource.k8s.io", "ResourceClaim", "status"): devices.claim_status,
    ("storagemigration.k8s.io", "StorageVersionMigration", "status"): statuses.migration,
}


def validate_create(kind: Kind, obj: Object) -> list[Cause]:
    """Validate a new object and return its field errors; an empty list means valid.

    The object must be defaulted and prepared, with its name generated. Kinds that are never stored
    (reviews) may lack a name.
    """
    metadata = obj.get("metadata") or {}
    causes = list(metadata_on_create(kind, metadata)) if "get" in kind.verbs else []
    causes += script_annotations(kind, obj)
    if kind.definition is not None:
        return [*causes, *custom_on_create(kind, obj)]
    causes += _known_finalizers(kind, metadata)
    for checks in (_CHECKS, _ONLY_NEW):
        if check := checks.get((kind.group, kind.kind)):
            causes += check(obj)
    return causes


def _known_finalizers(kind: Kind, metadata: Tree) -> Causes:
    if kind.group not in _ANY_FINALIZER and kind.group_resource != "events":
        yield from known_finalizers(metadata)


def validate_update(
    kind: Kind, new: Object, old: Object, subresource: str = "", warnings: list[str] | None = None
) -> list[Cause]:
    """Validate an update from ``old`` to ``new`` and return its field errors.

    Violations tolerated only because ``old`` already had them are appended to ``warnings``.
    """
    key = (kind.group, kind.kind)
    causes = list(metadata_on_update(new.get("metadata") or {}, old.get("metadata") or {}))
    if not subresource:
        causes += script_annotations(kind, new, old)
    if kind.definition is not None:
        collected_warnings = [] if warnings is None else warnings
        return [*causes, *custom_on_update(kind, new, old, subresource, collected_warnings)]
    causes += _known_finalizers(kind, new.get("metadata") or {})
    if subresource:
        special = _SUBRESOURCES.get((*key, subresource))
        return [*causes, *special(new, old)] if special else causes
    update, check = _UPDATES.get(key), _CHECKS.get(key)
    changes = list(update(new, old)) if update is not None else []
    faults = _new_faults(check, new, old) if check and key not in _NOT_RECHECKED else []
    first_faults = kind.group in ("apps", "batch", "certificates.k8s.io") or key == (
        "",
        "PersistentVolume",
    )
    return [*causes, *faults, *changes] if first_faults else [*causes, *changes, *faults]


def _new_faults(check: _Check, new: Object, old: Object) -> list[Cause]:
    """Leave out what ``old`` has too: an object that was stored under a laxer rule stays usable."""
    faults = list(check(new))
    tolerated = set(check(old)) if faults else set()
    return [each for each in faults if each not in tolerated]
