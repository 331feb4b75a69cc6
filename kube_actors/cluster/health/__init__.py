"""Health checks of the masters.

The load balancer routes by the results, and changes go to the event log.
"""
