"""The harness that the store and cluster simulations share. It imports neither of them.

It has their base classes and fault patterns, a logging network, a faulty disk with its
mutants, a crash monitor, the impatient administrator and the store's coverage points.
"""
