"""``kube-actors sim``: run seeds, replay or shrink one, and check a history for linearizability.

Only the command group is exported. ``--help`` does not import the simulator.
"""
