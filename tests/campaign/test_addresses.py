"""The IP addresses in a test's input decide which addresses its real pods get."""

import base64
import os
from ipaddress import IPv4Network

import pytest

from kube_actors import Image, PythonImage, chaos
from kube_actors.campaign import prefer_private, read_checks
from kube_actors.chaos.run.real_pods import pod_network_of
from kube_actors.operators import Command, OperatorTest
from kube_actors.operators.run import real_pods

OLD = "240.0.0.0/8"


def config_map(text):
    return {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"name": "a"},
        "data": {"a": text},
    }


@pytest.mark.parametrize(
    ("text", "is_named"),
    [
        ("host all all 240.0.0.0/8 trust", True),
        ("allow 240.0.0.0/4;", True),
        ("deny 10.0.0.0/8; deny 240.0.0.0/4;", False),
        ("deny 10.0.0.0/8; deny 240.0.0.0/4; allow 240.0.0.0/8;", True),
        ("240.114.0.50", True),
        ("http://240.114.32.2:8080/", True),
        ("CREATE USER a@'240.%'", True),
        ("240.*", True),
        ("240.", True),
        ("assert ip.startswith('240.')", True),
        (r"^240\.\d+", True),
        ("240-114-32-2.default.pod", True),
        ("fd00:6b61::f000:0/104", True),
        ("netmask 255.240.0.0", False),
        ("10.240.0.0/16", False),
        ("timeout = 240.0", False),
        ("version 240.1.2, or 1.240.0.0.1", False),
        ("The limit is 240.", False),
        ("240", False),
    ],
)
def test_the_reserved_240_address_block_is_recognized_in_its_usual_spellings(text, is_named):
    assert bool(prefer_private("namespaces", [config_map(text)]).reserved_mention) == is_named


def test_a_policy_that_excludes_all_special_ip_ranges_does_not_count_as_using_the_240_block():
    block = {"cidr": "0.0.0.0/0", "except": ["10.0.0.0/8", "240.0.0.0/4"]}
    policy = {"kind": "NetworkPolicy", "spec": {"egress": [{"to": [{"ipBlock": block}]}]}}
    assert prefer_private("namespaces", [policy]).reserved_mention == ""


def test_pod_addresses_avoid_hosts_and_subnets_in_the_manifests_but_not_whole_private_ranges():
    text = "10.0.0.0/8 172.16.0.0/12 10.20.3.0/24 http://10.21.0.5/99 10.999.0.1 8.8.8.8"
    avoided = prefer_private("auto", [config_map(text)]).avoided
    assert avoided == {IPv4Network("10.20.3.0/24"), IPv4Network("10.21.0.5/32")}


@pytest.mark.parametrize("network", ["loopback", "reserved"])
def test_prefer_private_does_not_change_a_pod_network_mode_that_has_no_private_addresses(network):
    assert prefer_private(network, []) == network


def plan_fields(directory, address):
    """Return, for each kind of input, the fields of a plan that names the address only there."""
    (directory / "app").mkdir()
    script = directory / "app/main.py"
    script.write_text(f"ALLOWED = '{address}'\ndef check(objects): pass\n")
    (directory / "app/by_module.py").write_text("import main")
    (directory / "by_package.py").write_text("from app.main import ALLOWED")
    requests = directory / "requests.yaml"
    requests.write_text(
        f"{{write: {{url: 'http://a/$VALUE', body: '{address}'}}, read: {{url: 'http://a'}}}}"
    )
    encoded = base64.b64encode(address.encode()).decode()
    return {
        "manifest": {"manifests": [config_map(address)]},
        "secret": {"manifests": [config_map(encoded) | {"kind": "Secret"}]},
        "binary data": {"manifests": [config_map("") | {"binaryData": {"b": encoded}}]},
        "Python check": {"always": read_checks(script)},
        "CEL check": {"expect": read_checks({"cel": f"'{address}' != ''"})},
        "manifest check": {"expect": read_checks(config_map(address))},
        "requests": {"requests": chaos.read_requests(requests)},
        "client": {"client": chaos.read_client(script)},
        "module": {"client": chaos.read_client(directory / "app/by_module.py")},
        "package": {"client": chaos.read_client(directory / "by_package.py")},
        "chart": {"charts": [chaos.Chart(script.parent, "a", (), range(0))]},
        "values": {"charts": [chaos.Chart(directory / "no", "a", (str(script),), range(0))]},
        "script": {"cluster": {"images": {"a": ["sh", "-c", f"python {script}"]}}},
        "environment": {"cluster": {"images": {"a": Image(env={"A": address})}}},
        "directory": {"cluster": {"images": {"a": Image(directories={"/a": script.parent})}}},
        "Python image": {"cluster": {"images": {"a": PythonImage(script.parent)}}},
    }


@pytest.mark.parametrize("address", [OLD, "10.20.0.5/32"])
def test_every_input_of_a_chaos_test_is_searched_for_ip_addresses(tmp_path, address):
    for name, fields in plan_fields(tmp_path, address).items():
        found = pod_network_of(chaos.Plan(**{"manifests": [config_map("")], **fields}), "auto")
        named = found.reserved_mention + "".join(map(str, found.avoided))
        assert named == address, name


@pytest.mark.linux("operators as commands")
@pytest.mark.parametrize(
    ("command", "arguments"),
    [
        (f"operator --allow {OLD}", {}),
        ("operator", {"setup": [config_map(OLD)]}),
        ("operator", {"steps": [config_map(OLD)]}),
        ("operator", {"expect": config_map(OLD)}),
        ("operator", {"stand_ins": {"http": [{"url": "240.*:8008/health"}]}}),
    ],
)
def test_every_input_of_an_operator_test_is_searched_for_ip_addresses(command, arguments):
    test = OperatorTest(Command(command), **{"steps": [config_map("")], **arguments})
    assert real_pods.pod_network_of(test).reserved_mention


@pytest.mark.linux("operators as commands")
def test_pod_addresses_avoid_the_ip_range_that_a_mock_servers_url_pattern_matches():
    stand_ins = {"http": [{"url": "10.*:8008/health"}]}
    test = OperatorTest(Command("operator"), steps=[config_map("")], stand_ins=stand_ins)
    network = real_pods.pod_network_of(test)
    assert (network.avoided, network.reserved_mention) == ({IPv4Network("10.0.0.0/8")}, "")


@pytest.mark.linux("named pipes")
def test_dependencies_logs_binaries_and_pipes_are_not_searched_for_ip_addresses(tmp_path):
    (tmp_path / "node_modules").mkdir()
    (tmp_path / "node_modules/ranges.js").write_text(OLD)
    (tmp_path / "earlier.log").write_text(OLD)
    (tmp_path / "program").write_text(f"\0{OLD}")
    os.mkfifo(tmp_path / "pipe")
    assert not prefer_private("namespaces", [], tmp_path).reserved_mention
    (tmp_path / "pg_hba.conf").write_text(OLD)
    assert prefer_private("namespaces", [], tmp_path).reserved_mention == OLD
