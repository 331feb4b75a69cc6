"""Stand-ins: scripted responses to an operator's HTTP requests and ``exec`` calls.

A ``Script`` is read from a YAML file, and ``StandIns`` answers from it during one run. Calls are
recorded beside API requests, and faults can hit them. Only HTTP/1.1 is served.
"""
