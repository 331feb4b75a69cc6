"""Default ClusterRoles of the controllers, named here without ``system:controller:``.

Each is bound to the service account of the same name in kube-system. They match Kubernetes 1.37
with its default feature gates; see ``table.py`` for the format. Source:
plugin/pkg/auth/authorizer/rbac/bootstrappolicy/controller_policy.go. The last role is our own:
upstream's API server manages CRDs itself, as ``system:masters``.
"""

CONTROLLERS = """
attachdetach-controller
  list watch   | core | persistentvolumeclaims persistentvolumes
  read         | core | nodes
  patch update | core | nodes/status
  list watch   | core | pods
  events
  create delete read | storage.k8s.io | volumeattachments
  read         | storage.k8s.io | csidrivers
  read         | storage.k8s.io | csinodes

clusterrole-aggregation-controller
  escalate readupdate | rbac.authorization.k8s.io | clusterroles

cronjob-controller
  read update | batch | cronjobs
  create delete readupdate | batch | jobs
  update      | batch | cronjobs/status
  update      | batch | cronjobs/finalizers
  delete list watch | core | pods
  events

daemon-set-controller
  read       | apps extensions | daemonsets
  update     | apps extensions | daemonsets/status
  update     | apps extensions | daemonsets/finalizers
  list watch | core | nodes
  create delete list patch watch | core | pods
  create     | core | pods/binding
  create delete readupdate | apps | controllerrevisions
  events

deployment-controller
  read update | apps extensions | deployments
  update      | apps extensions | deployments/status
  update      | apps extensions | deployments/finalizers
  create delete readupdate | apps extensions | replicasets
  read update | core | pods
  events

disruption-controller
  read         | apps extensions | deployments
  read         | apps extensions | replicasets
  read         | core | replicationcontrollers
  read         | policy | poddisruptionbudgets
  read         | apps | statefulsets
  update       | policy | poddisruptionbudgets/status
  patch update | core | pods/status
  get          | * | */scale
  events

endpoint-controller
  read   | core | pods services
  create delete read update | core | endpoints
  create | core | endpoints/restricted
  events

endpointslice-controller
  read   | core | nodes pods services
  update | core | services/finalizers
  create delete read update | discovery.k8s.io | endpointslices
  events

endpointslicemirroring-controller
  read   | core | endpoints services
  update | core | services/finalizers
  update | core | endpoints/finalizers
  create delete read update | discovery.k8s.io | endpointslices
  events

expand-controller
  readupdate   | core | persistentvolumes
  patch update | core | persistentvolumeclaims/status
  read         | core | persistentvolumeclaims
  events

ephemeral-volume-controller
  read        | core | pods
  update      | core | pods/finalizers
  create read | core | persistentvolumeclaims
  events

resource-claim-controller
  read         | core | pods
  update       | core | pods/finalizers
  create delete read | resource.k8s.io | resourceclaims
  patch update | resource.k8s.io | resourceclaims resourceclaims/status
  patch update | core | pods/status
  events
  patch update | resource.k8s.io | resourceclaims/binding

device-taint-eviction-controller
  delete read  | core | pods
  patch update | core | pods/status
  read         | resource.k8s.io | resourceclaims
  read         | resource.k8s.io | resourceslices
  read         | resource.k8s.io | deviceclasses
  events
  read         | resource.k8s.io | devicetaintrules
  patch update | resource.k8s.io | devicetaintrules/status

generic-garbage-collector
  delete readupdate | * | *
  events

horizontal-pod-autoscaler
  read       | autoscaling | horizontalpodautoscalers
  update     | autoscaling | horizontalpodautoscalers/status
  get update | * | */scale
  list watch | core | pods
  list watch | metrics.k8s.io | pods
  read       | custom.metrics.k8s.io | *
  read       | external.metrics.k8s.io | *
  events

job-controller
  readupdate | batch | jobs
  update     | batch | jobs/status
  update     | batch | jobs/finalizers
  create delete list patch watch | core | pods
  events

namespace-controller
  delete read | core | namespaces
  update      | core | namespaces/finalize namespaces/status
  delete deletecollection read | * | *

node-controller
  delete readupdate | core | nodes
  patch update | core | nodes/status
  patch update | core | pods/status
  delete read  | core | pods
  read         | coordination.k8s.io | leases
  events

persistent-volume-binder
  create delete read update | core | persistentvolumes
  update      | core | persistentvolumes/status
  read update | core | persistentvolumeclaims
  update      | core | persistentvolumeclaims/status
  create delete read | core | pods
  read        | storage.k8s.io | storageclasses
  list watch  | core | nodes
  events
  watch       | core | events

pod-garbage-collector
  delete list watch | core | pods
  read  | core | nodes
  patch | core | pods/status

replicaset-controller
  read update | apps extensions | replicasets
  update      | apps extensions | replicasets/status
  update      | apps extensions | replicasets/finalizers
  create delete list patch watch | core | pods
  events

replication-controller
  read update | core | replicationcontrollers
  update      | core | replicationcontrollers/status
  update      | core | replicationcontrollers/finalizers
  create delete list patch watch | core | pods
  events

resourcequota-controller
  list watch | * | *
  update     | core | resourcequotas/status
  events

route-controller
  list watch | core | nodes
  patch      | core | nodes/status
  events

service-account-controller
  create | core | serviceaccounts
  events

service-controller
  read         | core | services
  patch update | core | services/status
  list watch   | core | nodes
  events

service-cidrs-controller
  readupdate   | networking.k8s.io | servicecidrs
  patch update | networking.k8s.io | servicecidrs/finalizers
  patch update | networking.k8s.io | servicecidrs/status
  read         | networking.k8s.io | ipaddresses
  events

storage-version-migrator-controller
  list patch | * | *
  get        | apiextensions.k8s.io | customresourcedefinitions
  patch      | apiextensions.k8s.io | customresourcedefinitions/status
  update     | storagemigration.k8s.io | storageversionmigrations/status

statefulset-controller
  list watch    | core | pods
  read          | apps | statefulsets
  update        | apps | statefulsets/status
  update        | apps | statefulsets/finalizers
  create delete get patch update | core | pods
  create delete readupdate | apps | controllerrevisions
  create read   | core | persistentvolumeclaims
  delete update | core | persistentvolumeclaims
  update        | core | pods/finalizers
  events

ttl-controller
  list patch update watch | core | nodes
  events

certificate-controller
  delete read | certificates.k8s.io | certificatesigningrequests
  update  | certificates.k8s.io | certificatesigningrequests/approval \
certificatesigningrequests/status
  approve | certificates.k8s.io | signers | kubernetes.io/kube-apiserver-client-kubelet
  sign    | certificates.k8s.io | signers | kubernetes.io/kube-apiserver-client \
kubernetes.io/kube-apiserver-client-kubelet kubernetes.io/kubelet-serving \
kubernetes.io/legacy-unknown
  create  | authorization.k8s.io | subjectaccessreviews
  events

pvc-protection-controller
  read update | core | persistentvolumeclaims
  update      | core | persistentvolumeclaims/status
  read        | core | pods
  events

pv-protection-controller
  read update | core | persistentvolumes
  events

volumeattributesclass-protection-controller
  read        | core | persistentvolumeclaims
  read        | core | persistentvolumes
  read update | storage.k8s.io | volumeattributesclasses
  events

ttl-after-finished-controller
  delete read | batch | jobs
  events

root-ca-cert-publisher
  create update | core | configmaps
  events

validatingadmissionpolicy-status-controller
  read             | admissionregistration.k8s.io | validatingadmissionpolicies
  get patch update | admissionregistration.k8s.io | validatingadmissionpolicies/status
  events

legacy-service-account-token-cleaner
  get          | core | configmaps | kube-apiserver-legacy-service-account-token-tracking
  delete patch | core | secrets

selinux-warning-controller
  events
  read | core | persistentvolumes
  read | core | persistentvolumeclaims
  read | core | pods
  read | storage.k8s.io | csidrivers

customresourcedefinition-controller
  patch | apiextensions.k8s.io | customresourcedefinitions customresourcedefinitions/status
  deletecollection list | * | *
"""
