"""Default Roles in kube-system and kube-public, in the format of ``table.py``.

Source: plugin/pkg/auth/authorizer/rbac/bootstrappolicy/namespace_policy.go.
"""

KUBE_SYSTEM = """
extension-apiserver-authentication-reader
  read | core | configmaps | extension-apiserver-authentication

system:controller:bootstrap-signer
  read | core | secrets

system:controller:cloud-provider
  create read | core | configmaps

system:controller:token-cleaner
  delete read | core | secrets
  events

system::leader-locking-kube-controller-manager
  watch      | core | configmaps
  get update | core | configmaps | kube-controller-manager
  create list get update watch | coordination.k8s.io | leases
  create list get update watch | coordination.k8s.io | leasecandidates

system::leader-locking-kube-scheduler
  watch      | core | configmaps
  get update | core | configmaps | kube-scheduler
  create list get update watch | coordination.k8s.io | leases
  create list get update watch | coordination.k8s.io | leasecandidates
"""

KUBE_PUBLIC = """
system:controller:bootstrap-signer
  read   | core | configmaps
  update | core | configmaps | cluster-info
  events
"""
