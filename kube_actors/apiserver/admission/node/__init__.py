"""NodeRestriction admission plugin: a kubelet may write only its own objects and pods.

The authorizer checks the request; this plugin checks the objects. It restricts only nodes, even
where RBAC would allow them more. Each function raises the same 403 as Kubernetes.
"""
