"""Decides what the pods of ``chaos run`` run, and on which kind of time.

``survey`` finds what stands for each image of the manifests, and ``choose_time`` picks virtual,
skipped or real time from that and from what the machine can do. ``explain_choice`` says what runs,
with a catalogue entry for each image that does not. A suggested entry is a guess: it is never used
unless the user pastes it.
"""

from kube_actors.cli.pod_programs.choice import Choice, choose_time, unsupported_program
from kube_actors.cli.pod_programs.fetching import fetch_images
from kube_actors.cli.pod_programs.machine import THIS_MACHINE
from kube_actors.cli.pod_programs.planning import apply_choice, explain_choice
from kube_actors.cli.pod_programs.suggestions import suggest_entry
from kube_actors.cli.pod_programs.usage import check_entries, check_scripts, survey

__all__ = [
    "THIS_MACHINE",
    "Choice",
    "apply_choice",
    "check_entries",
    "check_scripts",
    "choose_time",
    "explain_choice",
    "fetch_images",
    "suggest_entry",
    "survey",
    "unsupported_program",
]
