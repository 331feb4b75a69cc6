"""``kube-actors demo``: a scripted scenario that sends real requests while injecting faults.

Every result it prints was observed. A step that fails its check ends the demo.
"""

from kube_actors.cli.demo.scenario import run_demo

__all__ = ["run_demo"]
