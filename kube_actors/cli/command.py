"""The root of the command tree. Heavy imports are deferred, so that ``--help`` is instant."""

import atexit
import errno
import gc
import io
import signal
import sys
from pathlib import Path
from typing import Any, Final

import click

from kube_actors._base.dependencies import DependencyError
from kube_actors.cli import flags
from kube_actors.cli.chaos import chaos
from kube_actors.cli.chaos_run import chaos_run
from kube_actors.cli.default_directory import Kubeconfig, kubeconfig_option
from kube_actors.cli.doctor import doctor
from kube_actors.cli.examples import examples
from kube_actors.cli.images import images
from kube_actors.cli.lab import lab
from kube_actors.cli.operators import test, trace
from kube_actors.cli.output import echo, echo_report, exit_with, guarded_output
from kube_actors.cli.pki import pki
from kube_actors.cli.sections import SectionedGroup
from kube_actors.cli.servers import master, node, run, serve, up
from kube_actors.cli.setup import completion, schema
from kube_actors.cli.sim.group import sim
from kube_actors.cli.store import store
from kube_actors.cli.top import top

_GC_THRESHOLD: Final = 10_000
"""A command begins with imports. At Python's default of 700, they spend a tenth in collections."""
_NO_SPACE: Final = (errno.ENOSPC, errno.EDQUOT)


def _skip_final_collections() -> None:
    """Spare the exit its garbage collections, unless they may have to flush a user's open file."""
    files = (each for each in gc.get_objects() if type(each) is io.FileIO and not each.closed)
    if not any(file.writable() and file.fileno() > 2 for file in files):
        gc.freeze()


class Commands(SectionedGroup):
    """Command group that reports each failure as one line on stderr, without click's usage text."""

    # The guard is inside ``main``, where click would turn a closed pipe into the exit code 1.
    @guarded_output()
    def make_context(self, *args: Any, **kwargs: Any) -> click.Context:
        """Parse the arguments, which may print the help or the version."""
        return super().make_context(*args, **kwargs)

    @guarded_output()
    def invoke(self, ctx: click.Context) -> Any:
        """Run the subcommand."""
        return super().invoke(ctx)

    def main(self, *args: Any, **kwargs: Any) -> Any:
        """Run the command line. On failure, print a one-line error and exit with its exit code."""
        if hasattr(signal, "SIGCHLD") and signal.getsignal(signal.SIGCHLD) == signal.SIG_IGN:
            # Inherited from the caller. The kernel would discard every child's exit status.
            signal.signal(signal.SIGCHLD, signal.SIG_DFL)
        if not args and kwargs.get("args") is None:  # The process is the command's own.
            atexit.register(_skip_final_collections)
        threshold = gc.get_threshold()[0]
        gc.set_threshold(threshold and max(threshold, _GC_THRESHOLD))
        try:
            return super().main(*args, **{**kwargs, "standalone_mode": False})
        except click.ClickException as error:
            # By name: click has this class from 8.2 on, and prints the help itself before.
            if type(error).__name__ == "NoArgsIsHelpError":
                with guarded_output():
                    echo_report(error.format_message())
                sys.exit(error.exit_code)
            # An error is one line, but a second remedy may have its own.
            message, _, remedy = error.format_message().partition("\nOr ")
            text = " ".join(message.split())
            if isinstance(error, click.UsageError) and error.ctx is not None:
                text += f" (see {error.ctx.command_path} --help)"
            exit_with(error.exit_code, f"error: {text}", *([f"Or {remedy}"] if remedy else []))
        except DependencyError as error:
            exit_with(2, f"error: {error}")
        except OSError as error:
            from kube_actors.serialization import OutputError

            if not isinstance(error, OutputError) and error.errno not in _NO_SPACE:
                raise
            exit_with(2, f"error: {error}")
        except click.Abort:
            exit_with(130, "stopped")
        except RuntimeError as error:
            from kube_actors.host import HelperDied

            if not isinstance(error, HelperDied):
                raise
            exit_with(2, f"error: {error}")
        finally:
            gc.set_threshold(threshold)


@click.group(
    cls=Commands,
    sections={
        "Get started": ("demo", "examples", "doctor"),
        "Start a cluster": ("up", "run"),
        "Reset a cluster between tests": ("keep", "reset"),
        "Find bugs": ("chaos", "test", "lab", "sim"),
        "Inspect and administer a cluster": ("status", "top", "trace", "store", "images"),
        "Run a cluster as several processes": ("pki", "master", "node"),
    },
    context_settings={"help_option_names": ["-h", "--help"]},
)
@click.version_option(package_name="kube-actors", prog_name="kube-actors")
def main() -> None:
    """A Kubernetes control plane made of async actors, in one process or in many."""


@main.command()
@flags.backend
@click.option(
    "--manifest",
    type=flags.EXISTING,
    help="The application to run [default: a built-in web server].",
)
def demo(backend: str, manifest: Path | None) -> None:
    """Run a real application on three masters and three nodes, break it, watch it heal."""
    from kube_actors.cli.demo.scenario import run_demo

    run_demo(backend=backend, manifest=manifest)


@main.command()
@kubeconfig_option
@flags.output
@click.option("-w", "--watch", is_flag=True, help="Keep refreshing until Ctrl-C.")
def status(kubeconfig: Kubeconfig, output: str, watch: bool) -> None:
    """Show the masters, store members, Raft state and nodes of a running cluster."""
    from kube_actors.cli.status import show_status, watch_status

    if watch and output == "json":
        raise click.UsageError("--watch cannot be combined with -o json")
    if watch:
        watch_status(kubeconfig)
    show_status(kubeconfig, output)


@main.command()
@kubeconfig_option
def keep(kubeconfig: Kubeconfig) -> None:
    """Save a cluster's present objects as the state to which `reset` returns."""
    from kube_actors.cli.remote import request_json

    request_json(kubeconfig, "keep", {})
    echo("kept the cluster's objects")


@main.command()
@kubeconfig_option
def reset(kubeconfig: Kubeconfig) -> None:
    """Heal all faults, and undo every change to a cluster's objects since `keep`.

    It works on a cluster of `run` or `up` whose store is in memory.
    """
    from kube_actors.cli.remote import request_json

    request_json(kubeconfig, "reset", {})
    echo("reset the cluster")


store.add_command(serve)
chaos.add_command(chaos_run)
_RUNNING = (up, run, master, node, pki, images, store, top, trace)
_TESTING = (chaos, lab, sim, test)
for _command in (*_RUNNING, *_TESTING, completion, doctor, examples, schema):
    main.add_command(_command)
