"""The default ClusterRoleBindings and RoleBindings.

``system:node`` has no subjects: a node's permissions depend on its pods, and the node authorizer
decides them.
"""

CLUSTER_BINDINGS: dict[str, tuple[str, ...]] = {
    "cluster-admin": ("Group system:masters",),
    "system:basic-user": ("Group system:authenticated",),
    "system:discovery": ("Group system:authenticated",),
    "system:kube-controller-manager": ("User system:kube-controller-manager",),
    "system:kube-dns": ("ServiceAccount kube-dns",),
    "system:kube-scheduler": ("User system:kube-scheduler",),
    "system:monitoring": ("Group system:monitoring",),
    "system:node": (),
    "system:node-proxier": ("User system:kube-proxy",),
    "system:public-info-viewer": ("Group system:authenticated", "Group system:unauthenticated"),
    "system:cluster-trust-bundle-discovery": ("Group system:serviceaccounts",),
    "system:service-account-issuer-discovery": ("Group system:serviceaccounts",),
    "system:volume-scheduler": ("User system:kube-scheduler",),
}
"""Subjects by binding name; the role has the same name unless ``OTHER_ROLES`` maps it."""

NAMESPACE_BINDINGS: dict[str, dict[str, tuple[str, ...]]] = {
    "kube-public": {"system:controller:bootstrap-signer": ("ServiceAccount bootstrap-signer",)},
    "kube-system": {
        "system::extension-apiserver-authentication-reader": (
            "User system:kube-controller-manager",
            "User system:kube-scheduler",
        ),
        "system::leader-locking-kube-controller-manager": (
            "User system:kube-controller-manager",
            "ServiceAccount kube-controller-manager",
            "ServiceAccount leader-election-controller",
        ),
        "system::leader-locking-kube-scheduler": (
            "User system:kube-scheduler",
            "ServiceAccount kube-scheduler",
        ),
        "system:controller:bootstrap-signer": ("ServiceAccount bootstrap-signer",),
        "system:controller:cloud-provider": ("ServiceAccount cloud-provider",),
        "system:controller:token-cleaner": ("ServiceAccount token-cleaner",),
    },
}
"""The subjects of each RoleBinding, by namespace and binding name."""

OTHER_ROLES = {
    "system::extension-apiserver-authentication-reader": (
        "extension-apiserver-authentication-reader"
    ),
}
