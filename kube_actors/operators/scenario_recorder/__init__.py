"""Records what a client does to an operator, and saves that as a scenario file.

``client_run`` collects the client's requests in real time, ``translation`` turns them into steps,
and ``scenario`` writes the steps to a file and replays them once. ``adoption`` lets the client
install the operator over the test's own installation.
"""
