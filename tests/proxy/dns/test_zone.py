"""What the specification promises, question by question, with the choices of CoreDNS."""

import pytest

from kube_actors.proxy.dns.zone import Zone
from tests.proxy.dns.records import Known, endpoints, service

HTTP = ("http", "TCP", 80)
KNOWN = Known(
    service("web", "10.0.0.7", "fd00::7", ports=(HTTP, ("", "UDP", 9))),
    endpoints("web", ("", "10.1.0.9", True), ports=(("http", "TCP", 8080),)),
    service("db", ports=(("sql", "TCP", 5432),)),
    endpoints(
        "db",
        ("db-0", "10.1.0.1", True),
        ("", "10.1.0.2", True),
        ("db-2", "10.1.0.3", False),
        ports=(("sql", "TCP", 5432),),
    ),
    service("empty"),
    service("out", type="ExternalName", externalName="example.com"),
    service("inside", type="ExternalName", externalName="web.default.svc.cluster.local."),
    service("loop", type="ExternalName", externalName="loop.default.svc.cluster.local"),
    service("number", type="ExternalName", externalName="1.2.3.4"),
)
ZONE = Zone("cluster.local", "10.0.0.10", KNOWN)
SVC = "default.svc.cluster.local"
NXDOMAIN = None

QUESTIONS = [
    ("dns-version.cluster.local", "TXT", ['"1.1.0"']),
    ("cluster.local", "NS", ["ns.dns.cluster.local."]),
    ("cluster.local", "A", []),
    ("ns.dns.cluster.local", "A", ["10.0.0.10"]),
    # With an address.
    (f"web.{SVC}", "A", ["10.0.0.7"]),
    (f"web.{SVC}", "AAAA", ["fd00::7"]),
    (f"web.{SVC}", "MX", []),
    (f"web.{SVC}", "SRV", [f"0 50 80 web.{SVC}.", f"0 50 9 web.{SVC}."]),
    (f"_http._tcp.web.{SVC}", "SRV", [f"0 100 80 web.{SVC}."]),
    (f"_http._tcp.web.{SVC}", "A", ["10.0.0.7"]),
    (f"_http._udp.web.{SVC}", "SRV", NXDOMAIN),
    (f"_tcp.web.{SVC}", "A", []),
    (f"_udp.web.{SVC}", "A", NXDOMAIN),
    (f"10-1-0-9.web.{SVC}", "A", ["10.1.0.9"]),
    ("7.0.0.10.in-addr.arpa", "PTR", [f"web.{SVC}."]),
    ("7." + "0." * 27 + "0.0.d.f.ip6.arpa", "PTR", [f"web.{SVC}."]),
    # Headless.
    (f"db.{SVC}", "A", ["10.1.0.1", "10.1.0.2"]),
    (f"db.{SVC}", "AAAA", []),
    (f"db-0.db.{SVC}", "A", ["10.1.0.1"]),
    (f"10-1-0-2.db.{SVC}", "A", ["10.1.0.2"]),
    (f"db-2.db.{SVC}", "A", NXDOMAIN),
    (
        f"_sql._tcp.db.{SVC}",
        "SRV",
        [f"0 50 5432 db-0.db.{SVC}.", f"0 50 5432 10-1-0-2.db.{SVC}."],
    ),
    ("1.0.1.10.in-addr.arpa", "PTR", [f"db-0.db.{SVC}."]),
    (f"empty.{SVC}", "A", NXDOMAIN),
    # Elsewhere.
    (f"out.{SVC}", "CNAME", ["example.com."]),
    (f"out.{SVC}", "A", ["example.com."]),
    (f"inside.{SVC}", "A", [f"web.{SVC}.", "10.0.0.7"]),
    (f"loop.{SVC}", "A", [f"loop.{SVC}."]),
    (f"x.out.{SVC}", "A", NXDOMAIN),
    (f"number.{SVC}", "A", NXDOMAIN),
    # Pods.
    ("10-1-0-77.default.pod.cluster.local", "A", ["10.1.0.77"]),
    ("fd00--7.default.pod.cluster.local", "AAAA", ["fd00::7"]),
    ("10-1-0-77.nowhere.pod.cluster.local", "A", NXDOMAIN),
    ("web.default.pod.cluster.local", "A", NXDOMAIN),
    # What is between them, and what is not.
    ("svc.cluster.local", "A", []),
    (SVC, "A", []),
    ("nowhere.svc.cluster.local", "A", NXDOMAIN),
    ("web.nowhere.svc.cluster.local", "A", NXDOMAIN),
    (f"absent.{SVC}", "A", NXDOMAIN),
    (f"a.b.c.web.{SVC}", "A", NXDOMAIN),
    (f"www.example.com.{SVC}", "A", NXDOMAIN),
    ("other.cluster.local", "A", NXDOMAIN),
]


@pytest.mark.parametrize(("name", "kind", "expected"), QUESTIONS)
def test_a_question_gets_what_the_specification_says(
    name: str, kind: str, expected: list[str] | None
) -> None:
    answer = ZONE.answer(name, kind)
    assert answer is not None
    assert answer.exists is (expected is not None)
    assert [record.data for record in answer.records] == (expected or [])


@pytest.mark.parametrize(
    "name",
    ["", "local", "example.com", "xcluster.local", "9.9.9.9.in-addr.arpa", "x.in-addr.arpa"],
)
def test_other_names_are_left_to_other_servers(name: str) -> None:
    assert ZONE.answer(name, "PTR") is None


def test_only_a_name_outside_the_zone_is_left_to_be_asked_for() -> None:
    aliases = {name: ZONE.answer(f"{name}.{SVC}", "A") for name in ("out", "inside", "loop")}
    assert {name: found and found.alias for name, found in aliases.items()} == {
        "out": "example.com",
        "inside": "",
        "loop": "",
    }


def test_a_ports_answer_brings_the_addresses_along() -> None:
    answer = ZONE.answer(f"_sql._tcp.db.{SVC}", "SRV")
    assert answer is not None
    assert [record.data for record in answer.additional] == ["10.1.0.1", "10.1.0.2"]
