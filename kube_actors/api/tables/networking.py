"""Table columns of Services, Endpoints, EndpointSlices, Ingresses and NetworkPolicies."""

from typing import Any

from kube_actors.api.tables.durations import age
from kube_actors.api.tables.formatting import (
    NONE,
    UNSET,
    Object,
    cut_short,
    labels_text,
    name,
    selector_text,
    spec,
    status,
)
from kube_actors.api.tables.printer import Printer, Row

_SHOWN_MAX = 3


def _balancer(obj: Object) -> list[str]:
    ingress = (status(obj).get("loadBalancer") or {}).get("ingress") or ()
    found = [str(each.get("ip") or each.get("hostname") or "") for each in ingress]
    return [each for each in found if each]


def _external_ip(obj: Object) -> str:
    type_ = spec(obj).get("type") or "ClusterIP"
    given = [str(each) for each in spec(obj).get("externalIPs") or ()]
    if type_ == "ExternalName":
        return str(spec(obj).get("externalName", ""))
    if type_ == "LoadBalancer":
        return ",".join(_balancer(obj) + given) or "<pending>"
    return ",".join(given) or NONE


def _service_ports(obj: Object) -> str:
    shown = []
    for port in spec(obj).get("ports") or ():
        node_port = f":{port['nodePort']}" if port.get("nodePort") else ""
        shown.append(f"{port.get('port')}{node_port}/{port.get('protocol') or 'TCP'}")
    return ",".join(shown) or NONE


def _service(obj: Object, now_s: float) -> Row:
    ips = spec(obj).get("clusterIPs") or ()
    return {
        "Name": name(obj),
        "Type": spec(obj).get("type") or "ClusterIP",
        "Cluster-IP": (ips[0] if ips else spec(obj).get("clusterIP")) or NONE,
        "External-IP": _external_ip(obj),
        "Port(s)": _service_ports(obj),
        "Age": age(obj, now_s),
        "+Selector": labels_text(spec(obj).get("selector")),
    }


def _host_port(ip: str, port: Any) -> str:
    return f"[{ip}]:{port}" if ":" in ip else f"{ip}:{port}"


def _endpoints(obj: Object, now_s: float) -> Row:
    shown: list[str] = []
    for subset in obj.get("subsets") or ():
        ips = [str(each.get("ip", "")) for each in subset.get("addresses") or ()]
        ports = subset.get("ports") or ()
        if not ports:
            shown += ips
        for port in ports:
            shown += [_host_port(ip, port.get("port")) for ip in ips]
    return {"Name": name(obj), "Endpoints": cut_short(shown, _SHOWN_MAX), "Age": age(obj, now_s)}


def _endpoint_slice(obj: Object, now_s: float) -> Row:
    ports = [str(each.get("port") or each.get("name") or "*") for each in obj.get("ports") or ()]
    addresses = [
        str(address)
        for each in obj.get("endpoints") or ()
        for address in each.get("addresses") or ()
    ]
    return {
        "Name": name(obj),
        "AddressType": obj.get("addressType", ""),
        "Ports": cut_short(ports, _SHOWN_MAX, UNSET),
        "Endpoints": cut_short(addresses, _SHOWN_MAX, UNSET),
        "Age": age(obj, now_s),
    }


def _ingress(obj: Object, now_s: float) -> Row:
    hosts = [str(each["host"]) for each in spec(obj).get("rules") or () if each.get("host")]
    return {
        "Name": name(obj),
        "Class": spec(obj).get("ingressClassName") or NONE,
        "Hosts": cut_short(hosts, _SHOWN_MAX, "*"),
        "Address": ",".join(_balancer(obj)),
        "Ports": "80, 443" if spec(obj).get("tls") else "80",
        "Age": age(obj, now_s),
    }


def _ingress_class(obj: Object, now_s: float) -> Row:
    parameters = spec(obj).get("parameters")
    shown = NONE
    if parameters:
        group = f".{parameters['apiGroup']}" if parameters.get("apiGroup") else ""
        shown = f"{parameters.get('kind')}{group}/{parameters.get('name')}"
    return {
        "Name": name(obj),
        "Controller": spec(obj).get("controller", ""),
        "Parameters": shown,
        "Age": age(obj, now_s),
    }


def _network_policy(obj: Object, now_s: float) -> Row:
    return {
        "Name": name(obj),
        "Pod-Selector": selector_text(spec(obj).get("podSelector") or {}),
        "Age": age(obj, now_s),
    }


def _ip_address(obj: Object, now_s: float) -> Row:
    parent = spec(obj).get("parentRef") or {}
    parts = [parent.get(each) for each in ("resource", "namespace", "name")]
    group = parent.get("group")
    resource = ".".join(str(each) for each in (parts[0], group) if each)
    shown = "/".join(str(each) for each in (resource, *parts[1:]) if each)
    return {"Name": name(obj), "ParentRef": shown}


def _service_cidr(obj: Object, now_s: float) -> Row:
    return {
        "Name": name(obj),
        "CIDRs": ",".join(spec(obj).get("cidrs") or ()),
        "Age": age(obj, now_s),
    }


PRINTERS = {
    ("", "services"): Printer.of(_service),
    ("", "endpoints"): Printer.of(_endpoints),
    ("discovery.k8s.io", "endpointslices"): Printer.of(_endpoint_slice),
    ("networking.k8s.io", "ingresses"): Printer.of(_ingress),
    ("networking.k8s.io", "ingressclasses"): Printer.of(_ingress_class),
    ("networking.k8s.io", "networkpolicies"): Printer.of(_network_policy),
    ("networking.k8s.io", "ipaddresses"): Printer.of(_ip_address),
    ("networking.k8s.io", "servicecidrs"): Printer.of(_service_cidr),
}
