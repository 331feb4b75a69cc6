"""Node authorizer: a kubelet may access only what the pods on its node need.

``NodeAuthorizer`` applies the node rules first, then RBAC. It decides by names alone; checks that
need the object are left to admission (``apiserver/admission/node``).
"""
