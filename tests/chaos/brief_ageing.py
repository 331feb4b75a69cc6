"""``kube-actors`` with an ageing of 500 writes, for stores that do nothing new with age."""

from attrs import evolve

from kube_actors.chaos.plan import crash_points
from kube_actors.cli import main

if __name__ == "__main__":
    entry = crash_points._AGEING
    crash_points._AGEING = evolve(entry, fault=evolve(entry.fault, writes=500))
    main()
