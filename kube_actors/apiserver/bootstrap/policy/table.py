"""Parser for RBAC role tables: an unindented role name, then one indented rule per line. Pure.

A rule is ``verbs | groups | resources``, optionally followed by ``| names``, or ``verbs | URLs``;
words are separated by spaces. The group "" is written ``core``. ``read``, ``write``, ``readwrite``
and ``readupdate`` stand for several verbs. The line ``events`` is shorthand for the rule that
allows recording Events.
"""

from kube_actors.api import Object

_READ = "get list watch"
_WRITE = "create delete deletecollection patch update"
_VERBS = {
    "read": _READ,
    "write": _WRITE,
    "readwrite": f"{_READ} {_WRITE}",
    "readupdate": f"{_READ} patch update",
}
_EVENTS = "create patch update | core events.k8s.io | events"


def read_table(text: str) -> dict[str, list[Object]]:
    """Parse a table into the PolicyRules of each role; the lists within a rule are sorted."""
    roles: dict[str, list[Object]] = {}
    rules: list[Object] = []
    for line in filter(None, text.splitlines()):
        if line[0] == " ":
            rules.append(_rule(_EVENTS if line.strip() == "events" else line))
        else:
            rules = roles[line] = []
    return roles


def _rule(line: str) -> Object:
    verbs, *fields = (part.split() for part in line.split("|"))
    verbs = " ".join(_VERBS.get(word, word) for word in verbs).split()
    if len(fields) == 1:
        return {"nonResourceURLs": sorted(fields[0]), "verbs": sorted(verbs)}
    groups, resources, *names = fields
    rule: Object = {
        "apiGroups": sorted("" if group == "core" else group for group in groups),
        "resources": sorted(resources),
        "verbs": sorted(verbs),
    }
    if names:
        rule["resourceNames"] = sorted(names[0])
    return rule
