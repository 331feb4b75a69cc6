"""Namespace controllers: default ServiceAccount, root CA, ResourceQuota and deletion.

Every active namespace gets its ServiceAccount and root CA ConfigMap, recreated if deleted. Quota
usage is recounted when it may have dropped. A terminating namespace is finalized once it is empty.
"""

from kube_actors.controllers.namespaces.deletion import NAMESPACE
from kube_actors.controllers.namespaces.quota import RESOURCE_QUOTA
from kube_actors.controllers.namespaces.root_ca import root_ca_publisher
from kube_actors.controllers.namespaces.serviceaccount import SERVICE_ACCOUNT

__all__ = ["NAMESPACE", "RESOURCE_QUOTA", "SERVICE_ACCOUNT", "root_ca_publisher"]
