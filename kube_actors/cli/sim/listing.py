"""``kube-actors sim list``: the scenarios, their invariants, and the available faults."""

import click

from kube_actors import selftest
from kube_actors.cli.output import echo
from kube_actors.cli.sim.options import import_modules, import_option


@click.command("list")
@click.option("--properties", is_flag=True, help="Also list the invariants that are checked.")
@click.option("--verbs", is_flag=True, help="Also list the faults that a schedule may use.")
@import_option
def list_scenarios(properties: bool, verbs: bool, modules: tuple[str, ...]) -> None:
    """List the scenarios."""
    from kube_actors.selftest import cluster, store
    from kube_actors.selftest.raft.checkers import INVARIANTS

    import_modules(modules)
    for name, scenario in selftest.load_scenarios().items():
        echo(f"{name:<18} {scenario.summary}")
    if properties:
        tables = (
            ("raft-…", INVARIANTS),
            ("store…", store.INVARIANTS),
            ("cluster…", cluster.INVARIANTS),
        )
        for heading, table in tables:
            echo("", heading, "")
            for name, text in table.items():
                echo(f"{name:<26} {text}")
    if verbs:
        echo("", "Faults that schedules may use (see `chaos list`)", "")
        for name in ("raft-5", "store", "cluster"):
            supported = getattr(selftest.find_scenario(name), "catalogue_faults", ())
            echo(f"{name.removesuffix('5') + '…':<16} {', '.join(supported)}")
