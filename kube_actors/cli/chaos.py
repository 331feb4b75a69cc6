"""``kube-actors chaos``: inject faults into a running cluster's components or API responses."""

import json
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

import click

from kube_actors.cli.default_directory import Kubeconfig, kubeconfig_option
from kube_actors.cli.errors import as_usage_error
from kube_actors.cli.output import echo, echo_json
from kube_actors.cli.parameters import InputPath, Number
from kube_actors.cli.sections import SectionedGroup


@click.group(
    cls=SectionedGroup,
    sections={
        "Test manifests in a new cluster": ("run",),
        "Break a running cluster": ("list", "inject", "end", "heal", "api"),
    },
)
def chaos() -> None:
    """Inject faults into a running cluster and heal them, or `run` manifests under faults.

    TARGET is an actor (store/1, kubelet/node-1), a machine (master/2, node/node-3), a role
    (leader), a glob ('node/*'), labels ('pod[app=web]') or a sample ('2 of node/*').
    """


@chaos.command()
@kubeconfig_option
def heal(kubeconfig: Kubeconfig) -> None:
    """End all faults, including the rules of `chaos api`."""
    from kube_actors.cli.remote import request_json

    request_json(kubeconfig, "chaos", {"verb": "heal"})
    echo("heal")


def _complete_fault(context: click.Context, parameter: click.Parameter, start: str) -> list[str]:
    from kube_actors.faults import CATALOGUE

    return [name for name in CATALOGUE if name.startswith(start)]


@chaos.command()
@kubeconfig_option
@click.argument("fault", shell_complete=_complete_fault)
@click.argument("targets", nargs=-1, metavar="[TARGET]...")
@click.option(
    "--set",
    "fields",
    multiple=True,
    metavar="FIELD=VALUE",
    help="Set a parameter of the fault; `chaos list --json` shows the fields.",
)
@click.option(
    "--for", "for_s", type=Number("s"), help="Heal the fault after this long, such as 30s."
)
def inject(
    kubeconfig: Kubeconfig,
    fault: str,
    targets: tuple[str, ...],
    fields: tuple[str, ...],
    for_s: float | None,
) -> None:
    """Inject FAULT, and print its id and the targets that it hit.

    `chaos list` shows the faults. Faults that only simulations or operator tests support are
    rejected.

    Example: chaos inject loss 'node/*' --set probability=0.2 --for 30s
    """
    from kube_actors.cli.remote import request_json

    data: dict[str, Any] = {"targets": list(targets)} if targets else {}
    for field in fields:
        name, equals, text = field.partition("=")
        if not equals or name in data or name == "fault":
            raise click.UsageError(f"--set {field}: expected FIELD=VALUE, once for each field")
        try:
            is_literal = _is_string(fault, name) and not text.startswith('"')
            data[name] = text if is_literal else json.loads(text)
        except ValueError:
            data[name] = text
    body = {"inject": {"fault": fault, **data}, "forS": for_s}
    handle = request_json(kubeconfig, "chaos/faults", body)
    echo(f"fault {handle['id']}: {handle['text']} (on {','.join(handle['targets'])})")
    _warn(handle)


def _is_string(fault: str, field: str) -> bool:
    from kube_actors.faults import CATALOGUE

    fields = CATALOGUE[fault].fields if fault in CATALOGUE else ()
    return any(known.name == field and known.type == "string" for known in fields)


def _warn(handle: dict[str, Any]) -> None:
    for text in handle.get("warnings", ()):
        echo(f"warning: fault {handle['id']}: {text}", err=True)


@chaos.command()
@kubeconfig_option
@click.argument("ids", nargs=-1, required=True, type=int, metavar="ID...")
def end(kubeconfig: Kubeconfig, ids: tuple[int, ...]) -> None:
    """Heal only the faults with these ids, which `inject` and `status` print."""
    from kube_actors.cli.remote import request_json

    response = request_json(kubeconfig, "chaos/faults", {"heal": list(ids)})
    echo(*(f"healed fault {number}" for number in ids))
    for handle in response.get("handles", ()):
        if handle["affected"]:
            echo(f"{handle['unit']} affected by fault {handle['id']}: {handle['affected']}")
        _warn(handle)


@chaos.command("list")
@click.option("--json", "as_json", is_flag=True, help="Print JSON, with each fault's fields.")
def list_faults(as_json: bool) -> None:
    """List every fault of the catalogue, the targets that support it, and its effect."""
    from kube_actors.faults import CATALOGUE

    if as_json:
        echo_json([spec.to_data() for spec in CATALOGUE.values()])
        return
    rows = [("FAULT", "GROUP", "TARGETS", "EFFECT")]
    rows += [(s.name, s.group, ",".join(s.targets), s.meaning) for s in CATALOGUE.values()]
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    echo(*("  ".join(map(str.ljust, row, widths, strict=False)).rstrip() for row in rows))


@chaos.group()
def api() -> None:
    """Manage rules that inject faults into API requests; `kinds` lists the faults.

    The rules affect your clients, and never the cluster's own components.
    """


LISTS = {
    "user": ("users", "Inject the fault only into requests of this authenticated user."),
    "user-agent": ("userAgents", "Match this User-Agent header, such as 'kubectl/*'."),
    "address": ("addresses", "Inject the fault only into requests from this client IP address."),
    "certificate": (
        "certificates",
        "Match this subject of a client certificate, such as '*,O=staff'.",
    ),
    "verb": ("verbs", "get, list, watch, create, update, patch, delete, deletecollection."),
    "group": ("groups", "Match this API group; '' is the core group."),
    "resource": (
        "resources",
        "Match this resource, written as in RBAC: pods, pods/status, 'pods/*'.",
    ),
    "in": ("namespaces", "Match this namespace."),
    "name": ("names", "Inject the fault only into requests for the object with this name."),
    "event": ("events", "Match this type of watch event: ADDED, MODIFIED, DELETED."),
}
"""Repeatable options, of whose values one must match: the rule's field and the help text."""
_SECONDS = Number("s")
VALUES: dict[str, tuple[str, Callable[[str], Any] | type, str]] = {
    "labels": ("labels", str, "Inject the fault only for objects that match this label selector."),
    "rule": ("name", str, "The rule's name; generated by default."),
    "after": (
        "after",
        int,
        "Let this many matching requests pass before the fault is first injected.",
    ),
    "every": ("every", int, "Inject the fault into every Nth matching request."),
    "times": ("times", int, "Inject at most this many times; no limit by default."),
    "probability": (
        "probability",
        Number("share"),
        "The probability of injecting the fault into a matching request.",
    ),
    "seed": ("seed", int, "The seed for --probability and --jitter."),
    "begin": ("beginS", _SECONDS, "Start injecting the fault this many seconds from now."),
    "end": ("endS", _SECONDS, "Stop injecting the fault this many seconds from now."),
    "begin-revision": (
        "beginRevision",
        int,
        "Start injecting the fault when the store reaches this revision.",
    ),
    "end-revision": (
        "endRevision",
        int,
        "Stop injecting the fault when the store reaches this revision.",
    ),
    "age": ("ageS", _SECONDS, "For `stale-read`: serve the data as it was this many seconds ago."),
    "skew": ("skewS", _SECONDS, "For `skew-clock`: how many seconds the server's clock is ahead."),
    "code": ("code", int, "For `status`: 403, 404, 409, 410, 429, 500 or 503."),
    "retry-after": (
        "retryAfterS",
        Number("s", whole=True),
        "For `status`: the Retry-After header, in seconds.",
    ),
    "delay": (
        "delayS",
        _SECONDS,
        "For faults that delay: the delay in seconds; 0 delays until the rule is healed.",
    ),
    "jitter": (
        "jitterS",
        _SECONDS,
        "For faults that delay: add a random delay of up to this many seconds.",
    ),
    "changes": (
        "changes",
        int,
        "For `stale-read`: serve the data without this many of the latest changes.",
    ),
    "revision": ("revision", int, "For `stale-read`: the resourceVersion to read at."),
}
"""Options with one value: the rule's field, its type and the help text."""


def _rule_options(command: Any) -> Any:
    for option, (field, kind, meaning) in reversed(VALUES.items()):
        command = click.option(f"--{option}", field, type=kind, help=meaning)(command)
    for option, (field, meaning) in reversed(LISTS.items()):
        command = click.option(f"--{option}", field, multiple=True, help=meaning)(command)
    return command


@api.command("add")
@kubeconfig_option
@click.argument("fault", required=False)
@_rule_options
@click.option("--beyond", is_flag=True, help="Allow faults that violate Kubernetes' guarantees.")
@click.option(
    "-f",
    "file",
    type=InputPath(),
    help="Read rules from a YAML or JSON file instead of options; - is stdin.",
)
def add_rule(kubeconfig: Kubeconfig, fault: str | None, file: Path | None, **flags: Any) -> None:
    """Inject FAULT into the API requests that match the options, until the rule is healed."""
    given = {name: value for name, value in flags.items() if value not in (None, (), False)}
    if (fault is None) == (file is None) or (file is not None and given):
        raise click.UsageError("specify a FAULT and its options, or -f with a file of rules")
    if file is None:
        rules: Any = [{"fault": fault, **_plain(given)}]
    else:
        rules = _read(file)
    response = _request_rules(kubeconfig, add=rules)
    for added in response["rules"][-len(rules) :]:
        echo(f"rule {added['rule']['name']} added")


def _plain(given: dict[str, Any]) -> dict[str, Any]:
    return {name: list(v) if isinstance(v, tuple) else v for name, v in given.items()}


def _read(file: Path) -> list[Any]:
    """Read rules and check them here, where their lines are known. Raises UsageError."""
    from kube_actors.client.admin_api import REQUEST_BYTES_MAX, REQUESTS
    from kube_actors.faults import FaultRule
    from kube_actors.serialization import InputError, read_documents

    rules: list[Any] = []
    with as_usage_error(InputError):
        for document in read_documents(file):
            is_list = isinstance(document.value, list)
            document.convert(
                partial(REQUESTS.read, tuple[FaultRule, ...] if is_list else FaultRule)
            )
            rules += document.value if is_list else [document.value]
    if not rules:
        raise click.UsageError(f"{file} has no rules")
    if len(json.dumps({"add": rules})) > REQUEST_BYTES_MAX:
        raise click.UsageError(
            f"{file}: its {len(rules)} rules exceed the limit of {REQUEST_BYTES_MAX:,} bytes of "
            "JSON in one request; split the file"
        )
    return rules


@api.command("list")
@kubeconfig_option
@click.option("-o", "--output", type=click.Choice(["text", "json"]), default="text")
def list_rules(kubeconfig: Kubeconfig, output: str) -> None:
    """List the active fault rules and the latest requests that they affected."""
    response = _request_rules(kubeconfig)
    if output == "json":
        echo_json(response)
        return
    echo(f"{'RULE':<20} {'FAULT':<13} {'MATCHED':>7} {'INJECTED':>8}")
    for one in response["rules"]:
        rule = one["rule"]
        echo(f"{rule['name']:<20} {rule['fault']:<13} {one['matched']:>7} {one['struck']:>8}")
    if response["hits"]:
        echo("", f"{'RULE':<20} {'AT':>9}  REQUEST")
    for hit in response["hits"]:
        where = "/".join(part for part in (hit["namespace"], hit["name"]) if part)
        resource = ".".join(part for part in (hit["resource"], hit["group"]) if part)
        request = " ".join(part for part in (hit["verb"], resource, where) if part)
        client = f"{hit['user']} {hit['userAgent']}".strip()
        echo(f"{hit['rule']:<20} {hit['atS']:>8.3f}s  {request} ({client})")


@api.command("heal")
@kubeconfig_option
@click.argument("rules", nargs=-1)
def heal_rules(kubeconfig: Kubeconfig, rules: tuple[str, ...]) -> None:
    """Remove the named fault RULES, or all rules if none is named."""
    active = _request_rules(kubeconfig)["rules"]
    _request_rules(kubeconfig, heal=list(rules), healAll=not rules)
    for name in (one["rule"]["name"] for one in active if not one["struck"]):
        if name in rules or not rules:
            echo(f"warning: the fault rule {name} affected no request", err=True)
    echo(" ".join(rules) + " healed" if rules else "all rules healed")


@api.command("kinds")
def list_kinds() -> None:
    """List the kinds of API fault, and why a correct client must survive each."""
    from kube_actors.faults import KINDS

    for name, kind in KINDS.items():
        echo(f"{name:<13} {kind.meaning}")
        why = kind.allowed and f"allowed: {kind.allowed}"
        echo(f"{'':<13} {why or 'a real Kubernetes never does this, so the fault needs --beyond'}")


def _request_rules(kubeconfig: Kubeconfig, **body: Any) -> dict[str, Any]:
    from kube_actors.cli.remote import request_json

    return request_json(kubeconfig, "chaos/api", body)
