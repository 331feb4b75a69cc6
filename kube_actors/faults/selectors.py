"""Target selectors: the strings that say which parts of a system a fault applies to.

====================================  ==========================================================
``master/2``, ``store/1``, ``mine/1``   a name
``node/*``, ``pod/shop/web-*``          a glob, with ``*`` and ``?``
``node[zone=a]``, ``pod[app=web]``      a label selector, after a kind or a glob
``leader``, ``follower``                the store members with that role now
``master/leader``, ``master/follower``  the masters that run them
``2 of node/*``, ``50% of pod[a=b]``    a sample; ``... seed 7`` fixes it
``at most 2 of node/*``                 a sample that makes do with fewer
``10-50% of node/*``                    a sample of random size
``1 of node/* draw 3``                  the same choice wherever a run uses this number
``pod/a/*|pod/b/*[app=web]``            pods that match one of the globs
``pod[where status.phase=Running]``     pods by a field, an annotation or a label of their node
``members 2-3 of statefulset/db``       in a chaos run, a workload's pods by rank; 1 is the primary
``node of member 1 of statefulset/db``  their nodes
``master/1,master/2``                   a union
====================================  ==========================================================

A pod is ``pod/NAMESPACE/NAME``. ``pod/NAME`` is in ``default``; ``pod[...]`` is in any namespace.
"""

import math
import re
from collections.abc import Iterable, Mapping, Sequence
from fnmatch import fnmatchcase
from functools import lru_cache
from random import Random
from typing import TYPE_CHECKING, Any, Final

from attrs import field

from kube_actors._base.frozen import frozen
from kube_actors._base.near_miss import did_you_mean
from kube_actors.faults.conditions import Condition, holds, parse_condition

if TYPE_CHECKING:
    from kube_actors.api.selectors import LabelSelector

ROLES: Final = ("leader", "follower")
_NAMES_SHOWN_MAX: Final = 60
_SELECTOR: Final = re.compile(
    r"(?:(?P<at_most>at most +)?(?:(?P<least>[0-9]{1,9})-)?"
    r"(?P<count>[0-9]{1,9})(?P<percent>%?) +of +)?"
    r"(?P<pattern>[^\s\[\],]+)(?:\[(?!where \S+=)(?P<labels>[^\[\]]+)\])?"
    r"(?P<conditions>(?:\[where [^\[\]]+\])*)"
    r"(?: +seed +(?P<seed>[0-9]{1,20})| +draw +(?P<draw>[0-9]{1,20}))?"
)
_MEMBERS: Final = re.compile(
    r"(?P<nodes>nodes? +of +)?members? +(?P<first>[0-9]{1,9})(?:-(?P<last>[0-9]{1,9}))? +of +"
    r"(?P<workloads>[^\s\[\],*?]+)"
)
_COMMA_OUTSIDE_BRACKETS: Final = re.compile(r",(?![^\[]*\])")


class UnknownTarget(KeyError):
    """A selector matches no target, or too few. The message lists the targets that exist."""

    def __str__(self) -> str:
        # KeyError would put the message in quotes.
        return str(self.args[0])


@frozen
class Target:
    """Something that a fault can be injected into, such as a master, a node or a pod.

    ``role`` is its Raft role (one of ``ROLES``), or empty. ``pod`` and ``node_labels`` are for
    ``where`` conditions, which never hold without ``pod``.
    """

    name: str
    labels: Mapping[str, str] = field(factory=dict, hash=False)
    role: str = ""
    pod: Mapping[str, Any] | None = field(default=None, eq=False, repr=False)
    node_labels: Mapping[str, str] = field(factory=dict, eq=False, repr=False)


@frozen
class Selector:
    """A parsed target selector, such as ``2 of node/*``, which chooses the targets of a fault.

    ``count`` is how many of the matches to sample (0: all). It is a percentage if ``percent`` is
    true. If ``least`` is not 0, the size is drawn from ``least`` to ``count``.
    With ``members``, a first and a last rank, ``pattern`` has workloads, and the targets are their
    pods of these ranks or, ``of_nodes``, the nodes of those.
    """

    text: str
    pattern: str
    labels: "LabelSelector | None" = field(default=None, eq=False)
    role: str = ""
    count: int = 0
    percent: bool = False
    seed: int | None = None
    least: int = 0
    at_most: bool = False
    draw: int | None = None
    conditions: tuple[Condition, ...] = ()
    members: tuple[int, int] | None = None
    of_nodes: bool = False

    @property
    def _globs(self) -> list[str]:
        return self.pattern.split("|") if self.pattern.startswith("pod/") else [self.pattern]

    @property
    def is_name(self) -> bool:
        """True if the selector is the plain name of one target."""
        is_glob = "*" in self.pattern or "?" in self.pattern or len(self._globs) > 1
        is_filtered = self.labels is not None or self.conditions or self.members
        return not (is_glob or is_filtered or self.role or self.count)

    def matches(self, target: Target) -> bool:
        """Test the name, role, labels and fields of a target. ``select`` does the sampling."""
        return (
            any(fnmatchcase(target.name, glob) for glob in self._globs)
            and self.role in ("", target.role)
            and (self.labels is None or self.labels.matches(target.labels))
            and all(
                target.pod is not None and holds(condition, target.pod, target.node_labels)
                for condition in self.conditions
            )
        )


@lru_cache(maxsize=256)
def parse_selectors(text: str) -> tuple[Selector, ...]:
    """Parse a selector, or a union of them with commas. Raises ValueError."""
    return tuple(_parse(part.strip()) for part in _COMMA_OUTSIDE_BRACKETS.split(text))


def _parse(text: str) -> Selector:
    if ranks := _MEMBERS.fullmatch(text):
        first, last = int(ranks["first"]), int(ranks["last"] or ranks["first"])
        if not 1 <= first <= last:
            raise ValueError(f"{text!r}: ranks go upwards from 1, as in 'members 2-3 of …'")
        return Selector(
            text, ranks["workloads"], members=(first, last), of_nodes=bool(ranks["nodes"])
        )
    found = _SELECTOR.fullmatch(text)
    if found is None:
        raise ValueError(
            f"{text!r} is not a selector: write a name (master/2), a glob (node/*), labels "
            "(node[zone=a]), a role (leader) or a sample (2 of node/*)"
        )
    pattern, role, percent = found["pattern"], "", bool(found["percent"])
    count = int(found["count"] or 0)
    if (found["count"] and not count) or (percent and count > 100):
        raise ValueError(f"{text!r}: a sample must be at least 1, and at most 100%")
    least = int(found["least"] or 0)
    if found["least"] and not 1 <= least <= count:
        raise ValueError(
            f"{text!r}: a range must go upwards from at least 1, as in '1-3 of node/*'"
        )
    if (found["seed"] or found["draw"]) and not count:
        raise ValueError(f"{text!r}: only a sample has a seed, as in '2 of node/* seed 7'")
    kind, _, name = pattern.partition("/")
    if pattern in ROLES:
        pattern, role = "store/*", pattern
    elif kind in ("master", "store") and name in ROLES:
        pattern, role = f"{kind}/*", name
    elif (found["labels"] or found["conditions"]) and not name:
        pattern = f"{kind}/*"
    elif kind == "pod":
        names = (glob.removeprefix("pod/") for glob in name.split("|"))
        pattern = "|".join(
            f"pod/{glob}" if "/" in glob else f"pod/default/{glob}" for glob in names
        )
    conditions = tuple(map(parse_condition, re.findall(r"\[where ([^\]]+)", found["conditions"])))
    if conditions and kind != "pod":
        raise ValueError(f"{text!r}: only pods can be selected with where")
    labels = _parse_labels(text, found["labels"]) if found["labels"] else None
    seed = int(found["seed"]) if found["seed"] else None
    draw, at_most = int(found["draw"]) if found["draw"] else None, bool(found["at_most"])
    return Selector(
        text, pattern, labels, role, count, percent, seed, least, at_most, draw, conditions
    )


def _parse_labels(text: str, labels: str) -> "LabelSelector":
    # Imported here because the command line loads the catalogue to build its verbs.
    from kube_actors.api import StatusError
    from kube_actors.api.selectors import parse_label_selector

    try:
        return parse_label_selector(labels)
    except StatusError as error:
        raise ValueError(f"{text!r}: {error}") from None


def select(
    texts: str | Iterable[str],
    targets: Sequence[Target],
    random: Random,
    draws: dict[int, int] | None = None,
) -> tuple[str, ...]:
    """Return the names of the targets that the selectors match, each once.

    Args:
        texts: One selector string or several.
        targets: The candidates.
        random: The source of samples that state no seed.
        draws: The seed of each ``draw`` number that the run has used; new ones are added.

    Raises:
        UnknownTarget: One of the selectors matches nothing, or fewer than its sample.
        ValueError: One of the strings is not a selector.
    """
    names: dict[str, None] = {}
    draws = {} if draws is None else draws
    for text in (texts,) if isinstance(texts, str) else texts:
        for selector in parse_selectors(text):
            seed = selector.seed
            if selector.draw is not None:
                seed = draws.setdefault(selector.draw, random.getrandbits(64))
            source = random if seed is None else Random(seed)
            names.update(dict.fromkeys(_select_one(selector, targets, source)))
    return tuple(names)


def _select_one(selector: Selector, targets: Sequence[Target], random: Random) -> list[str]:
    if selector.members:
        raise UnknownTarget(f"{selector.text!r}: only chaos run ranks pods; give their names")
    matched = sorted({target.name for target in targets if selector.matches(target)})
    if not matched:
        problem = "is called" if selector.is_name else "matches"
        names = (target.name for target in targets if selector.is_name)
        hint = did_you_mean(selector.pattern, names)
        raise UnknownTarget(f"nothing here {problem} {selector.text!r}: {_choices(targets)}{hint}")
    if not selector.count:
        return matched
    size = random.randint(selector.least, selector.count) if selector.least else selector.count
    count = math.ceil(len(matched) * size / 100) if selector.percent else size
    if selector.count > len(matched) and not (selector.percent or selector.at_most):
        raise UnknownTarget(f"{selector.text!r} matches only {', '.join(matched)}")
    return sorted(random.sample(matched, min(count, len(matched))))


def _choices(targets: Sequence[Target]) -> str:
    names = sorted({target.name for target in targets})
    more = len(names) - _NAMES_SHOWN_MAX
    listed = ", ".join(names[:_NAMES_SHOWN_MAX]) + (f" and {more} more" if more > 0 else "")
    return f"choose from {listed}" if names else "there are no targets of this kind"
