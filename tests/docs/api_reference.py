"""Generates docs/reference.md from the source of the core API.

Signatures are read from the syntax tree, because the ``repr`` of annotations and default values
depends on the Python version and the machine.
"""

import ast
import inspect
import pkgutil
import sys
from collections.abc import Iterator
from functools import cache
from itertools import pairwise
from pathlib import Path
from typing import Any

import attrs

from tests.docs.markdown import docstring_blocks, fenced, generated_note

CORE_API = {
    "Run a cluster": (
        *("Cluster", "BlockingCluster", "NodeSpec", "Timings", "Image", "PythonImage", "run"),
        *("InvalidConfig", "NotReady"),
    ),
    "Use the API": (*("Client", "connect", "StatusError", "client.PodHandle", "client.JobResult"),),
    "Inject faults": (
        *("cluster.Faults", "cluster.FaultHandle", "FaultRule", "faults.Schedule"),
        "PropertyViolation",
    ),
    "Test an operator": (
        *("operators.OperatorImage", "operators.Program", "operators.Command"),
        *("operators.read_deployment", "operators.OperatorTest", "operators.search"),
        "operators.search_scenarios",
    ),
    "Extend the cluster": (
        *("plugins.CustomController", "plugins.Context", "plugins.Result"),
        "plugins.ControllerHealth",
        *("plugins.custom_resource", "plugins.crd_of", "plugins.SchedulerPlugin"),
        *("plugins.Mutating", "plugins.Validating", "plugins.Container"),
    ),
    "Write a protocol": (
        *("lab.Node", "lab.Effects", "lab.Request", "lab.Status", "lab.Setup"),
        *("lab.load_protocol", "lab.run_seeds", "lab.Summary", "replicated.Replicated"),
    ),
}
"""The sections of the page, each with its names below ``kube_actors``."""
INTRODUCTION = """\
These names are enough for most programs and tests. The [low-level API](low-level.md) has the rest,
and [Compatibility](compatibility.md#what-is-public) says what stays stable.
Import each name from the module in its heading.
The fixtures and markers are under [pytest](pytest.md)."""
GENERATED_METHODS = {
    "Cluster": "These call the methods of [`Client`](#kube_actorsclient) with the same names",
    "BlockingCluster": "These are the blocking forms of the methods of `Cluster` and `Client`",
    "Faults": "These take the fields of the [fault](fault-reference.md) with the same name",
}
"""The classes that create methods by assignment, each with the description of those methods."""
INTERNAL = {
    "Cluster": "client_host disk_errors monitor outside_host scripted_refusals simulated_packets "
    "started_s wiring logging_warnings",
    "BlockingCluster": "logging_warnings",
    "Client": "logging_warnings",
    "NodeSpec": "check_isolation check_machine thresholds",
    "Timings": "check_together election lazy_leases paced_controllers raft",
    "Image": "base_server",
    "PythonImage": "base_server mount_paths script_directories",
    "Faults": "between connect connect_programs crash_loops describe disk_replaced ended "
    "partitions pod_started powered_off seed_volumes stopping suspects troubles",
    "FaultHandle": "count discard ended spares_masters warn",
    **dict.fromkeys(
        ("OperatorImage", "Program", "Command"),
        "cluster_options drive in_real_time is_function life lines_missed skips_idle",
    ),
    "OperatorTest": "named_faults uncompared",
    "CustomController": "finalizer serve",
    **dict.fromkeys(("Mutating", "Validating"), "matches"),
    "Container": "pause run signal",
}
"""The members that only other packages of kube_actors use, which the page leaves out."""
_LINE_MAX = 100

Function = ast.FunctionDef | ast.AsyncFunctionDef


def resolve(path: str) -> Any:
    """Return the class or function at a path of ``CORE_API``."""
    found = pkgutil.resolve_name(f"kube_actors.{path}")
    # A function may have the name of its module.
    return getattr(found, path.rpartition(".")[2]) if inspect.ismodule(found) else found


def page() -> str:
    """Return the text of the page."""
    rows = ["| To | Use |", "|---|---|"]
    sections = []
    for title, paths in CORE_API.items():
        names = ", ".join(f"`{path.rpartition('.')[2]}`" for path in paths)
        rows.append(
            f"| [{title[0].lower()}{title[1:]}](#{title.lower().replace(' ', '-')}) | {names} |"
        )
        sections += [f"## {title}", *(block for path in paths for block in _entry(path))]
    head = ("# Core Python API", generated_note("api_reference"), INTRODUCTION, "\n".join(rows))
    return "\n\n".join((*head, *sections)) + "\n"


def _entry(path: str) -> Iterator[str]:
    found, name = resolve(path), path.rpartition(".")[2]
    node = _definition(found)
    yield f"### `kube_actors.{path}`"
    yield _signature(node) if isinstance(node, Function) else _class_signature(found, name)
    yield from docstring_blocks(ast.get_docstring(node) or "")
    if isinstance(found, type):
        yield from _members(found, name)


@cache
def _syntax_tree(module: str) -> ast.Module:
    return ast.parse(Path(inspect.getfile(sys.modules[module])).read_text(encoding="utf-8"))


def _definition(found: Any) -> Any:
    """Return the statement that defines a class or function. Overloads come before it."""
    statements = reversed(_syntax_tree(found.__module__).body)
    return next(each for each in statements if getattr(each, "name", "") == found.__name__)


def _own_classes(cls: type) -> list[ast.ClassDef]:
    """Return the definitions of a class and of its bases in this project, the class first."""
    return [_definition(each) for each in cls.__mro__ if each.__module__.startswith("kube_actors.")]


def _flattened(body: list[ast.stmt]) -> list[ast.stmt]:
    """Replace each ``if``, such as ``if TYPE_CHECKING``, by the statements of both branches."""
    branches = ([*each.body, *each.orelse] if isinstance(each, ast.If) else [each] for each in body)
    return [statement for branch in branches for statement in branch]


def _code(head: str, parameters: list[str], tail: str = "") -> str:
    line = f"{head}({', '.join(parameters)}){tail}"
    if len(line) > _LINE_MAX:
        line = "\n".join((f"{head}(", *(f"    {each}," for each in parameters), f"){tail}"))
    return fenced(line, "python")


def _annotation(node: ast.expr) -> str:
    """Return an annotation without the quotes of a forward reference."""
    is_quoted = isinstance(node, ast.Constant) and isinstance(node.value, str)
    return node.value if is_quoted else ast.unparse(node)


def _parameter(name: str, annotation: ast.expr | None, default: str | None = None) -> str:
    typed = f"{name}: {_annotation(annotation)}" if annotation else name
    return typed if default is None else f"{typed} = {default}"


def _parameters(function: Function) -> list[str]:
    """Return the parameters as they are written, without a method's ``self`` or ``cls``."""
    given = function.args
    positional = [*given.posonlyargs, *given.args]
    defaults = [*[None] * (len(positional) - len(given.defaults)), *given.defaults]

    def written(names: list[ast.arg], values: list[ast.expr | None]) -> list[str]:
        return [
            _parameter(each.arg, each.annotation, value and ast.unparse(value))
            for each, value in zip(names, values, strict=True)
        ]

    found = written(positional, defaults)
    if given.posonlyargs:
        found.insert(len(given.posonlyargs), "/")
    if given.vararg:
        found.append(_parameter(f"*{given.vararg.arg}", given.vararg.annotation))
    elif given.kwonlyargs:
        found.append("*")
    found += written(given.kwonlyargs, given.kw_defaults)
    if given.kwarg:
        found.append(_parameter(f"**{given.kwarg.arg}", given.kwarg.annotation))
    if function.col_offset and "staticmethod" not in map(ast.unparse, function.decorator_list):
        del found[0]  # An indented function is a method.
    return found[1:] if found[:1] == ["/"] else found


def _signature(function: Function) -> str:
    decorators = {ast.unparse(each) for each in function.decorator_list}
    keyword = "async def" if isinstance(function, ast.AsyncFunctionDef) else "def"
    shown = decorators & {"classmethod", "staticmethod", "contextmanager", "asynccontextmanager"}
    head = "".join(f"@{each}\n" for each in sorted(shown)) + f"{keyword} {function.name}"
    tail = f" -> {_annotation(function.returns)}" if function.returns else ""
    return _code(head, _parameters(function), tail)


def _class_signature(cls: type, name: str) -> str:
    """Return the parameters of the constructor, or else the base classes."""
    definitions = _own_classes(cls)
    has_fields = attrs.has(cls)
    for definition in definitions[:1] if has_fields else definitions:
        for each in reversed(_flattened(definition.body)):
            if isinstance(each, Function) and each.name == "__init__":
                return _code(name, _parameters(each))
    if not has_fields:
        bases = ", ".join(each.__name__ for each in cls.__bases__ if each is not object)
        return fenced(f"class {name}({bases})" if bases else f"class {name}", "python")
    declared = {
        ast.unparse(each.target): each
        for definition in reversed(definitions)
        for each in definition.body
        if isinstance(each, ast.AnnAssign)
    }
    positional, keywords = [], []
    for field in attrs.fields(cls):
        if field.init:
            statement = declared[field.name]
            text = _parameter(field.alias, statement.annotation, _default(statement.value))
            (keywords if field.kw_only else positional).append(text)
    return _code(name, [*positional, "*", *keywords] if keywords else positional)


def _default(value: ast.expr | None) -> str | None:
    """Return the default of an attrs field, which may be inside ``field`` or ``Factory``."""
    called = ast.unparse(value.func).rpartition(".")[2] if isinstance(value, ast.Call) else ""
    if called == "Factory":
        return _made_by(value.args[0])
    if called == "field":
        options = {each.arg: each.value for each in value.keywords}
        if "factory" in options:
            return _made_by(options["factory"])
        return _default(options.get("default"))
    return value and ast.unparse(value)


def _made_by(factory: ast.expr) -> str:
    return (
        ast.unparse(factory.body)
        if isinstance(factory, ast.Lambda)
        else f"{ast.unparse(factory)}()"
    )


def _members(cls: type, class_name: str) -> Iterator[str]:
    """Yield the public members of a class that have a docstring, inherited members included."""
    members: dict[str, tuple[str, str]] = {}
    internal = INTERNAL.get(class_name, "").split()
    for definition in _own_classes(cls):
        for name, (signature, docstring) in _declared_members(definition.body).items():
            if not name.startswith("_") and name not in internal and docstring:
                members.setdefault(name, (signature, docstring))
    for name, (signature, docstring) in sorted(members.items()):
        yield f"#### `{class_name}.{name}`"
        if signature:
            yield signature
        yield from docstring_blocks(docstring)
    generated = [
        f"`{name}`"
        for name in dir(cls)
        if name[0] != "_" and name not in (*members, *internal) and _is_generated_method(cls, name)
    ]
    if generated:
        yield f"#### Other methods of `{class_name}`"
        yield f"{GENERATED_METHODS[class_name]}: {', '.join(generated)}."


def _is_generated_method(cls: type, name: str) -> bool:
    """Check for a method that the class body creates by an assignment instead of ``def``."""
    is_assigned = any(
        isinstance(each, ast.Assign) and ast.unparse(each.targets[0]) == name
        for definition in _own_classes(cls)
        for each in definition.body
    )
    return is_assigned and cls.__name__ in GENERATED_METHODS


def _declared_members(body: list[ast.stmt]) -> dict[str, tuple[str, str]]:
    """Return the signature and the docstring of each method and attribute in a class body."""
    found = {}
    for statement, following in pairwise([*_flattened(body), None]):
        if isinstance(statement, Function):
            decorators = {ast.unparse(each).rpartition(".")[2] for each in statement.decorator_list}
            docstring = ast.get_docstring(statement) or ""
            if statement.name == "__init__":
                for name, member in _declared_members(statement.body).items():
                    if name.startswith("self."):
                        found[name.removeprefix("self.")] = member
            elif decorators & {"property", "cached_property"}:
                found[statement.name] = _attribute(statement.name, statement.returns), docstring
            elif docstring and "setter" not in decorators:
                found[statement.name] = _signature(statement), docstring
        elif isinstance(statement, ast.AnnAssign):
            name = ast.unparse(statement.target)
            signature = _attribute(name.removeprefix("self."), statement.annotation)
            found[name] = signature, _attribute_docstring(following)
        elif isinstance(statement, ast.Assign):
            name, value = ast.unparse(statement.targets[0]), statement.value
            found[name] = "", _attribute_docstring(following)
            if isinstance(value, ast.Call) and ast.unparse(value.func).startswith("OfRun["):
                # This descriptor takes the attribute's type and docstring as arguments.
                found[name] = _attribute(name, value.func.slice), value.args[0].value
    return found


def _attribute(name: str, annotation: ast.expr | None) -> str:
    return fenced(_parameter(name, annotation), "python")


def _attribute_docstring(statement: ast.stmt | None) -> str:
    """Return the text of a statement that is only a string, or else ""."""
    match statement:
        case ast.Expr(ast.Constant(str(text))):
            return inspect.cleandoc(text)
    return ""
