"""Actor lifecycle: the actor system, supervisors and the ``Actor`` handle.

A ``Supervisor`` runs actors and restarts those that crash, as in Erlang/OTP: one for one, one for
all or rest for one, with backoff and a restart limit. ``ActorSystem`` holds what actors share: a
network, a clock, a seed and the timers. Message handling is not part of this package.

Passivation of idle actors and the link monitor are here too.
"""
