"""``kube-actors demo``: a story told step by step, with real requests while things break.

Gives the one function that tells it. What it says was observed; what was not ends it.
"""

from kube_actors.cli.demo.scenario import run_demo

__all__ = ["run_demo"]
