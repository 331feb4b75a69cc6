"""API Priority and Fairness (flow control): decides which request runs next under overload.

A FlowSchema assigns a request to a priority level and a flow; a PriorityLevelConfiguration sets the
level's seats and queue lengths. Everything here is pure and decides at once; the HTTP transport
does the waiting. Source: KEP-1040.

Flows are assigned to queues by shuffle sharding.
"""
