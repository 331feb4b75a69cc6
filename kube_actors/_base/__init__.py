"""Private modules that every package may use. Import each by its name, to keep start-up short.

They hold class decorators, and checks of callbacks and extras. ``lazy`` loads a package's rarely
used exports on first use, and ``frozen`` defers attrs' code generation. ``worker_threads`` keeps
anyio's threads apart for the loop of virtual time. ``invariants`` has ``Violation``, and
``links`` the state of a network link.
"""
