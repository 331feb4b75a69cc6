"""Namespace controllers: default ServiceAccount, root CA, ResourceQuota and deletion.

Every active namespace gets its ServiceAccount and root CA ConfigMap, recreated if deleted. Quota
usage is recounted when it may have dropped. A terminating namespace is finalized once it is empty.
"""
