"""Stand-ins: scripted responses to an operator's HTTP requests and ``exec`` calls.

A ``Script`` is read from a YAML file, and ``StandIns`` answers from it during one run. Calls are
recorded beside API requests, and faults can hit them. Only HTTP/1.1 is served.
"""

from kube_actors.operators.stand_ins.script import Script, matches, read_script
from kube_actors.operators.stand_ins.server import StandIns
from kube_actors.operators.stand_ins.skeleton import skeleton

__all__ = ["Script", "StandIns", "matches", "read_script", "skeleton"]
