"""What passed the API's HTTP door, a line each: requests, events of watches, and faults."""

from attrs import frozen

WRITES = ("create", "update", "patch", "delete", "deletecollection")


@frozen(kw_only=True)
class Traced:
    """A request that was answered with ``code``, an ``event`` that was sent, or a ``fault`` that
    ``rule`` made of either; ``at_s`` is since the first line or rule.

    ``version`` is the resourceVersion seen or written, 0 for none; ``newest`` is a later one that
    there was by then, 0 if the client was up to date. Nothing of an object's content is here.
    """

    at_s: float
    user: str = ""
    user_agent: str = ""
    address: str = ""
    verb: str = ""
    group: str = ""
    resource: str = ""
    namespace: str = ""
    name: str = ""
    code: int = 0
    event: str = ""
    version: int = 0
    newest: int = 0
    fault: str = ""
    rule: str = ""

    @property
    def about(self) -> str:
        """What was asked or told, as in ``patch pods default/web``."""
        where = "/".join(filter(None, (self.namespace, self.name)))
        return " ".join(filter(None, (self.event or self.verb, self.resource, where)))

    def __str__(self) -> str:
        parts = (
            self.about,
            f"→ {self.code}" if self.code else "",
            f"@{self.version}" if self.version else "",
            f"(stale: there is {self.newest})" if self.newest else "",
            f"FAULT {self.fault}" if self.fault else "",
        )
        return " ".join(filter(None, parts))


@frozen
class AskedTrace:
    """Record from now on, or ``stop``; the answer is a ``Trace`` without the first ``after``."""

    after: int = 0
    stop: bool = False


@frozen
class Trace:
    """``end`` is the next ``after``; ``missed`` lines before these are not kept any more,
    and behind them there may be ``more``.
    """

    lines: tuple[Traced, ...] = ()
    end: int = 0
    missed: int = 0
    more: bool = False
