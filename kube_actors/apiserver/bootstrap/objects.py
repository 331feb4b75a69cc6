"""Default objects of a new cluster: namespaces, classes and the ``kubernetes`` Service. Pure."""

import hashlib
import ipaddress

from kube_actors.api import Object, ip_family, stacked
from kube_actors.api.storage import LOCAL_PROVISIONER
from kube_actors.apiserver.auth import FRONT_PROXY, front_proxy_authority
from kube_actors.apiserver.config import ApiServerConfig

NAMESPACES = ("default", "kube-system", "kube-public", "kube-node-lease")
AUTHENTICATION = "extension-apiserver-authentication"
_SERVING = "kubernetes.io/kube-apiserver-serving"


def initial_objects(config: ApiServerConfig) -> list[Object]:
    """Return the objects that a new cluster starts with.

    They are the default namespaces, PriorityClasses, StorageClass and ServiceCIDR. If configured,
    the objects that publish the cluster's CAs and the ``kubernetes`` Service are included.
    """
    found = [*_namespaces(), *_priority_classes()]
    if not config.standalone:
        found.append(_storage_class())
    found.append(_service_cidr(config))
    found += trust_objects(config)
    if config.advertise_address:
        found.extend(kubernetes_service(config))
    return found


def _namespaces() -> list[Object]:
    return [
        {
            "apiVersion": "v1",
            "kind": "Namespace",
            "metadata": {"name": name, "labels": {"kubernetes.io/metadata.name": name}},
            "spec": {"finalizers": ["kubernetes"]},
            "status": {"phase": "Active"},
        }
        for name in NAMESPACES
    ]


def _priority_classes() -> list[Object]:
    critical = (
        ("system-node-critical", 2000001000, "node"),
        ("system-cluster-critical", 2000000000, "cluster"),
    )
    return [
        {
            "apiVersion": "scheduling.k8s.io/v1",
            "kind": "PriorityClass",
            "metadata": {"name": name},
            "value": value,
            "description": f"Used for pods that the {what} cannot do without.",
            "preemptionPolicy": "PreemptLowerPriority",
        }
        for name, value, what in critical
    ]


def _storage_class() -> Object:
    """Return the default StorageClass, which provisions a directory on the pod's node."""
    default = {"storageclass.kubernetes.io/is-default-class": "true"}
    return {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "StorageClass",
        "metadata": {"name": "standard", "annotations": default},
        "provisioner": LOCAL_PROVISIONER,
        "reclaimPolicy": "Delete",
        "volumeBindingMode": "WaitForFirstConsumer",
    }


def _service_cidr(config: ApiServerConfig) -> Object:
    return {
        "apiVersion": "networking.k8s.io/v1",
        "kind": "ServiceCIDR",
        "metadata": {"name": "kubernetes"},
        "spec": {"cidrs": list(stacked(config.service_cidr, config.dual_stack))},
    }


def trust_objects(config: ApiServerConfig) -> list[Object]:
    """Return the objects that publish this server's CA and its front-proxy configuration."""
    authority = front_proxy_authority(config)
    if authority is None:
        return []
    data = {
        "client-ca-file": config.authority_pem.decode(),
        "requestheader-allowed-names": f'["{FRONT_PROXY}"]',
        "requestheader-client-ca-file": authority.certificate_pem.decode(),
        "requestheader-extra-headers-prefix": '["X-Remote-Extra-"]',
        "requestheader-group-headers": '["X-Remote-Group"]',
        "requestheader-uid-headers": '["X-Remote-Uid"]',
        "requestheader-username-headers": '["X-Remote-User"]',
    }
    config_map = {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"name": AUTHENTICATION, "namespace": "kube-system"},
        "data": data,
    }
    if config.standalone:
        return [config_map]
    digest = hashlib.sha256(config.authority_pem).hexdigest()[:24]
    bundle = {
        "apiVersion": "certificates.k8s.io/v1beta1",
        "kind": "ClusterTrustBundle",
        "metadata": {"name": f"{_SERVING.replace('/', ':')}:{digest}"},
        "spec": {"signerName": _SERVING, "trustBundle": data["client-ca-file"]},
    }
    return [config_map, bundle]


def first_service_ip(config: ApiServerConfig) -> str:
    """Return the address of the ``kubernetes`` Service: the first of the service CIDR."""
    return str(ipaddress.ip_network(config.service_cidr)[1])


def ip_address_of(namespace: str, name: str, ip: str, **metadata: str) -> Object:
    """Return the IPAddress that reserves a cluster IP for a Service, with further ``metadata``."""
    labels = {
        "ipaddress.kubernetes.io/ip-family": ip_family(ip),
        "ipaddress.kubernetes.io/managed-by": "ipallocator.k8s.io",
    }
    parent = {"group": "", "resource": "services", "namespace": namespace, "name": name}
    return {
        "apiVersion": "networking.k8s.io/v1",
        "kind": "IPAddress",
        "metadata": {"name": ip, **metadata, "labels": labels},
        "spec": {"parentRef": parent},
    }


def kubernetes_service(config: ApiServerConfig) -> list[Object]:
    """Return the ``kubernetes`` Service with its IPAddress, Endpoints and EndpointSlice."""
    ip = first_service_ip(config)
    return [
        {
            "apiVersion": "v1",
            "kind": "Service",
            "metadata": {
                "name": "kubernetes",
                "namespace": "default",
                "labels": {"component": "apiserver", "provider": "kubernetes"},
            },
            "spec": {
                "clusterIP": ip,
                "clusterIPs": [ip],
                "ipFamilies": [ip_family(ip)],
                "ipFamilyPolicy": "SingleStack",
                "ports": [
                    {
                        "name": "https",
                        "port": 443,
                        "protocol": "TCP",
                        "targetPort": config.advertise_port,
                    }
                ],
                "type": "ClusterIP",
            },
        },
        ip_address_of("default", "kubernetes", ip),
        {
            "apiVersion": "v1",
            "kind": "Endpoints",
            "metadata": {
                "name": "kubernetes",
                "namespace": "default",
                "labels": {"endpointslice.kubernetes.io/skip-mirror": "true"},
            },
            "subsets": [
                {
                    "addresses": [{"ip": config.advertise_address}],
                    "ports": [{"name": "https", "port": config.advertise_port, "protocol": "TCP"}],
                }
            ],
        },
        {
            "apiVersion": "discovery.k8s.io/v1",
            "kind": "EndpointSlice",
            "metadata": {
                "name": "kubernetes",
                "namespace": "default",
                "labels": {"kubernetes.io/service-name": "kubernetes"},
            },
            "addressType": ip_family(config.advertise_address),
            "endpoints": [{"addresses": [config.advertise_address], "conditions": {"ready": True}}],
            "ports": [{"name": "https", "port": config.advertise_port, "protocol": "TCP"}],
        },
    ]
