"""``kube-actors trace``: show the API requests that a running cluster gets, and its responses."""

import json
from datetime import UTC, datetime
from fnmatch import fnmatchcase
from threading import Event

import click

from kube_actors.cli import flags
from kube_actors.cli.default_directory import Kubeconfig, kubeconfig_option
from kube_actors.cli.output import echo

_ASK_S = 0.2


@click.command()
@kubeconfig_option
@click.option("-f", "--follow", is_flag=True, help="Keep printing until Ctrl-C.")
@click.option(
    "--client", default="*", help="Filter by user, user agent or address, e.g. 'kubectl/*'."
)
@click.option(
    "--actors", is_flag=True, help="Show the messages between actors; --client filters by address."
)
@click.option("--stop", is_flag=True, help="Stop recording.")
@flags.output
def trace(
    kubeconfig: Kubeconfig, follow: bool, client: str, actors: bool, stop: bool, output: str
) -> None:
    """Show requests, watch events and faults, with the versions that were seen and written.

    Recording starts with the first call of this command, and keeps the last 10,000 lines.
    """
    from kube_actors.cli.remote import request_json
    from kube_actors.client.admin_api import REQUESTS
    from kube_actors.faults import AskedTrace, Trace

    if actors:
        _trace_actors(kubeconfig, client, follow=follow, stop=stop, as_json=output == "json")
        return
    after, first = 0, True
    if not stop and output == "text":
        echo(request_json(kubeconfig, "status").get("health", ""), err=True)
    while True:
        answer = REQUESTS.read(
            Trace, request_json(kubeconfig, "trace", REQUESTS.write(AskedTrace(after, stop)))
        )
        if first and not answer.end and not stop:
            echo("the API server now records requests; none has arrived yet", err=True)
        if answer.missed:
            echo(f"{answer.missed} older lines were dropped from the trace buffer", err=True)
        for line in answer.lines:
            if any(
                fnmatchcase(each, client) for each in (line.user, line.user_agent, line.address)
            ):
                who = f"{line.user or '-'} {line.user_agent.partition(' ')[0]}"
                text = f"{line.at_s:9.3f}  {who}  {line}"
                echo(json.dumps(REQUESTS.write(line)) if output == "json" else text)
        after, first = answer.end, False
        if not answer.more and not follow:
            return
        Event().wait(0 if answer.more else _ASK_S)


def _trace_actors(
    kubeconfig: Kubeconfig, address: str, *, follow: bool, stop: bool, as_json: bool
) -> None:
    from kube_actors.cli.remote import request_json
    from kube_actors.client.admin_api import REQUESTS
    from kube_actors.faults import AskedMessages

    after, patterns = 0, (address, f"{address}/*")
    while True:
        request_body = REQUESTS.write(AskedMessages(after, stop, as_json))
        answer = request_json(kubeconfig, "messages", request_body)
        if not (answer["end"] or stop or follow):
            echo(
                (
                    "the cluster now records the messages between actors; to see them, "
                    "run this command again, or use --follow"
                ),
                err=True,
            )
        if answer["missed"]:
            echo(f"{answer['missed']} older messages were dropped from the trace buffer", err=True)
        for line in answer["messages"]:
            source, target = line["source"], line["target"]
            if any(fnmatchcase(end, each) for end in (source, target) for each in patterns):
                at = datetime.fromtimestamp(line["time_s"], UTC).time().isoformat("milliseconds")
                text = f"{at}  {source} -> {target}  {line['kind']} {line['summary']}"
                echo(json.dumps(line) if as_json else text)
        after = answer["end"]
        if stop or not (answer["more"] or follow):
            return
        Event().wait(0 if answer["more"] else _ASK_S)
