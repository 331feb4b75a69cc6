"""Decides whether a run passed: pure functions from a plan and a record to typed findings.

The plan configures the test, and the record holds what one run observed. Each failure in a record
becomes a finding, one of ``EXEMPTIONS``, something ``Untested``, or a problem of the host machine,
such as overload. An exemption is a reason why an observed failure is correct behaviour.
"""
