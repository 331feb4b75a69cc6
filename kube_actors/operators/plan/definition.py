"""The definition of an operator test: the operator, its user's steps and the expected outcome."""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from copy import copy
from functools import partial
from pathlib import Path
from typing import Any

from kube_actors.api import BUILTIN, DEFAULT_RELEASE, Object, Release, StatusError, release_of
from kube_actors.api.resource_classes import is_resource
from kube_actors.campaign import read_checks, suggestion
from kube_actors.campaign.charts import render
from kube_actors.cluster import NodeSpec
from kube_actors.node.images import ImagePolicy, PythonImage, parse_images
from kube_actors.operators.deployment.deployment import Deployment, with_namespaces
from kube_actors.operators.plan.injection_points import FAULTS
from kube_actors.operators.plan.real_images import VARYING_FIELDS, check_runtime, unscheduled
from kube_actors.operators.plan.steps import Step, example_step, parse_steps
from kube_actors.operators.record.fields import fields_of
from kube_actors.operators.record.record import INVARIANTS, VOLUME_FILES, given_forms
from kube_actors.operators.runners.image import OperatorImage
from kube_actors.operators.runners.program import as_command, at_date
from kube_actors.operators.runners.protocol import Operator, given_arguments
from kube_actors.operators.stand_ins.script import read_script
from kube_actors.serialization import checked_as, read_document


class InvalidTest(ValueError):
    """The operator test cannot run as defined; the message says what to change."""


class StartFailure(InvalidTest):
    """The operator does not start. The message has several lines: cause, output and remedy."""


class NeedsProcess(InvalidTest):
    """The operator needs an ordinary process, since it does something that virtual time cannot."""


class StepRejected(InvalidTest):
    """The API server rejected one of the test's steps, such as applying a manifest."""


class ImageUnusable(StepRejected):
    """A pod's real image cannot be fetched or started, which is no fault of the operator."""


@checked_as(InvalidTest)
class OperatorTest:
    """An operator, the steps that its user takes, and what must hold as a result.

    The operator starts once ``setup`` is applied. Each step is taken when the cluster is quiescent.

    Args:
        operator: A ``Command``, a ``Program``, or an ``OperatorImage`` with a ``deployment``.
        setup: Manifests, a Helm chart or a kustomization. Its custom resources become the first
            step.
        steps: Each is a manifest, ``"delete KIND/NAME [-n NAMESPACE]"``, ``"wait DURATION"``,
            ``"wait KIND/NAME CONDITION [-n NAMESPACE]"``, the path of a scenario file, or an async
            function that takes a client.
        expect: Checks that must hold in the end, in any form that ``read_checks`` accepts.
        always: Checks that must hold after every change.
        faults: The names, from ``FAULTS``, of the faults to inject.
        without: The names, from ``INVARIANTS``, of the invariants not to check.
        ignore: Fields whose final value may differ between runs, such as
            ``widgets.status.attempts``; ``*`` is a wildcard. ``volume-files/PATH`` ignores files.
        masters: The number of control-plane nodes.
        nodes: The number of worker nodes, or one ``NodeSpec`` for each.
        account: The operator's service account in ``setup``, as NAMESPACE/NAME. The default is the
            account of ``deployment``, or else an account with cluster-admin rights.
        quiet_s: The seconds without a write after which the cluster counts as quiescent.
        settle_s: The seconds within which the operator must converge.
        deployment: From ``read_deployment``. It is installed first, and gives the operator its
            service account and its pod.
        schedules: How many request orderings are run without faults, to find races.
        example: A manifest that is applied before ``steps``. ``search_scenarios`` generates
            further scenarios from it.
        stand_ins: A file of scripted responses to HTTP and ``exec`` calls, or its parsed content.
        images: What pods run, by image name: a ``PythonImage``, a coroutine function or an ASGI
            app. A path names an image catalogue.
        runtime: "oci", "runc" or "crun" lets the other pods run their real images. A ``Program``
            then runs as a command, on skipped time. By default pods are simulated.
        kubernetes_version: As for ``Cluster``. The default is that of ``deployment``.

    Attributes:
        image_policy: With a ``runtime``, how the nodes get their images.

    Raises:
        InvalidTest: An argument is invalid.
    """

    def __init__(
        self,
        operator: Operator,
        *,
        setup: Any = (),
        steps: Any = (),
        expect: Any = (),
        always: Any = (),
        faults: str | Iterable[str] = tuple(FAULTS),
        without: str | Iterable[str] = (),
        ignore: str | Iterable[str] = (),
        masters: int = 1,
        nodes: int | Sequence[NodeSpec] = 1,
        account: str = "",
        quiet_s: float | None = None,
        settle_s: float | None = None,
        deployment: Deployment | None = None,
        schedules: int = 5,
        example: Any = None,
        stand_ins: str | Path | Mapping[str, Any] | None = None,
        images: str | Path | Mapping[str, Any] | None = None,
        runtime: str | None = None,
        kubernetes_version: str | None = None,
    ) -> None:
        self.arguments = given_arguments(OperatorTest, locals(), skip="operator")
        rendered_for = deployment.kubernetes if deployment else DEFAULT_RELEASE
        version = rendered_for if kubernetes_version is None else kubernetes_version
        self.kubernetes: Release = _read_argument("kubernetes_version", release_of, version)
        if deployment and rendered_for != self.kubernetes:
            raise InvalidTest(
                f"kubernetes_version: the deployment was read for {rendered_for}: give the version "
                "to read_deployment"
            )
        self.runtime = runtime
        self.image_policy = ImagePolicy(is_local=True, entries_win=True)
        if runtime is not None:
            operator = _read_argument("runtime", as_command, operator)
            _read_argument("runtime", partial(check_runtime, operator, deployment, nodes), runtime)
        if schedules < 1:
            raise InvalidTest(f"schedules takes 1 or more, not {schedules}")
        if schedules > 10_000:
            raise InvalidTest(f"schedules takes at most 10,000, not {schedules:,}")
        if isinstance(operator, OperatorImage):
            operator, deployment = _with_images(operator, deployment)
        self.deployment = deployment
        self.schedules = schedules
        self.namespace = deployment.namespace if deployment else "default"
        account = account or (deployment.account if deployment else "")
        self.masters = masters
        self.nodes = nodes
        self.account = account
        self.quiet_s = operator.quiet_s if quiet_s is None else quiet_s
        self.settle_s = operator.settle_s if settle_s is None else settle_s
        if not 0 < self.quiet_s < self.settle_s:
            raise InvalidTest(
                "the quiet period (--quiet) must be above 0, "
                "and shorter than the settle time (--settle)"
            )
        if account and account.count("/") != 1:
            raise InvalidTest(f"account takes NAMESPACE/NAME, not {account!r}")
        self.faults = _select_names("faults", faults, FAULTS)
        self.without = _select_names("without", without, INVARIANTS)
        patterns = tuple(_as_iterable(ignore))
        files = [glob for glob in patterns if glob.startswith(f"{VOLUME_FILES}/")]
        self.ignore = tuple(glob for glob in patterns if glob not in files)
        self.ignored_files = [glob.removeprefix(VOLUME_FILES) for glob in files]
        self.expect = _read_argument("expect", read_checks, expect)
        self.always = _read_argument("always", read_checks, always)
        self.stand_ins = (
            None if stand_ins is None else _read_argument("stand-ins", read_script, stand_ins)
        )
        read_images = partial(_read_images, is_real=bool(runtime))
        self.images: dict[str, Any] = _read_argument("images", read_images, images or {})
        self.drafts_stand_ins = False
        self._plan(list(deployment.objects) if deployment else [], setup, steps, example)
        # A recording begins with the steps of earlier ones, so the last date is that of all.
        self.date_s = max((step.date_s for step in self.steps if step.date_s), default=None)
        self.operator = at_date(operator, self.date_s)

    @property
    def named_faults(self) -> frozenset[str]:
        """The faults that the user has chosen; none if the test has all faults."""
        return frozenset() if self.faults == FAULTS.keys() else self.faults

    @property
    def uncompared(self) -> tuple[str, ...]:
        """The patterns of fields not to compare: ``ignore``, and those that vary in real pods."""
        return (*self.ignore, *(VARYING_FIELDS if self.runtime else ()))

    def _plan(self, installed: list[Object], setup: Any, steps: Any, example: Any) -> None:
        """Decide which objects are applied before the operator starts, and which in test steps."""
        if self.runtime and self.deployment:
            installed = [unscheduled(obj, self.deployment.pod) for obj in installed]
        render_here = partial(render, namespace=self.namespace, kubernetes=self.kubernetes)
        setup_objects = _read_argument("setup", partial(render_here, installed=installed), setup)
        # Webhooks come last, as they reject requests until the operator runs.
        webhooks = [obj for obj in installed if obj["kind"].endswith("WebhookConfiguration")]
        objects = [*(obj for obj in installed if obj not in webhooks), *setup_objects, *webhooks]
        definitions = [obj for obj in objects if obj["kind"] == "CustomResourceDefinition"]
        groups = {crd.get("spec", {}).get("group") for crd in definitions}
        custom = [obj for obj in objects if _group(obj) in groups or has_custom_group(obj)]
        self.example = None if example is None else _read_argument("example", example_step, example)
        if steps or self.example:
            # Those of the deployment configure the operator, which may read them as it starts.
            custom = [obj for obj in custom if obj not in installed]
        scenario: list[Any] = []
        if custom:
            scenario.append(custom)
        if self.example:
            scenario.append(self.example)
        scenario += _as_iterable(steps)
        self.steps: list[Step] = _read_argument("steps", parse_steps, scenario)
        initial_objects = [*custom, *(self.example.applied if self.example else ())]
        namespaces = [(obj.get("metadata") or {}).get("namespace") for obj in initial_objects]
        objects = [obj for obj in objects if obj not in custom]
        self.setup = Step("setup", with_namespaces(objects, namespaces))
        self.given = given_values(
            obj for step in (self.setup, *self.steps) for obj in (*step.applied, *step.patched)
        )
        self.logged_keys: frozenset[str] = frozenset()
        """The keys of Secrets that the operator is already known to log."""


def _with_images(
    operator: OperatorImage, deployment: Deployment | None
) -> tuple[Operator, Deployment]:
    if deployment is None:
        raise InvalidTest("the operator's image needs its chart or manifests: give --from")
    shipped: Deployment = _read_argument("operator image", Deployment.for_image, deployment)
    return _read_argument("operator image", operator.of_pod, shipped.pod), shipped


def variant(test: OperatorTest, steps: Sequence[Step]) -> OperatorTest:
    """Return a copy of the test with other ``steps`` and without its ``expect`` checks.

    If the steps are the test's own, the test is returned unchanged.
    """
    if steps == test.steps:
        return test
    other = copy(test)
    other.steps = list(steps)
    other.expect = ()
    return other


def has_custom_group(obj: Object) -> bool:
    """Check whether an object needs a CRD, which the operator may install itself."""
    return "." in _group(obj) and all(kind.group != _group(obj) for kind in BUILTIN.all())


def _group(obj: Object) -> str:
    return str(obj["apiVersion"]).rpartition("/")[0]


def _as_iterable(value: Any) -> Iterable[Any]:
    is_one = isinstance(value, str | dict) or is_resource(value) or not isinstance(value, Iterable)
    return [value] if is_one else value


def _select_names(name: str, value: Iterable[str], known: Collection[str]) -> frozenset[str]:
    """Validate the fault or invariant names in ``value``, given for the argument ``name``.

    A name such as ``X`` also selects every known name ``X:…``.
    """
    words = set(_as_iterable(value))
    variants = {name for name in known if name.partition(":")[0] in words}
    expanded = {name.partition(":")[0] for name in variants}
    chosen = frozenset(variants | (words - expanded))
    if unknown := sorted(chosen.difference(known)):
        hint = suggestion(unknown[0], known)
        raise InvalidTest(
            f"{name} takes one or more of {', '.join(known)}, not {unknown[0]!r}{hint}"
        )
    return chosen


def _read_argument(name: str, read: Callable[[Any], Any], value: Any) -> Any:
    try:
        return read(value)
    except (ValueError, TypeError, OSError, StatusError) as error:
        problem = str(error)
        if isinstance(error, OSError) and error.filename:
            problem = f"{error.filename}: {error.strerror}"
        raise InvalidTest(f"{name}: {problem}") from None


def _read_images(value: Any, *, is_real: bool) -> dict[str, Any]:
    if isinstance(value, str | Path):
        value = read_document(Path(value)).convert(partial(parse_images, base=Path(value).parent))
    for name, image in dict(value).items():
        if is_real and callable(image):
            raise ValueError(
                f"{name}: an image that is a coroutine runs only on simulated "
                "nodes: leave out the runtime"
            )
        if not (is_real or callable(image) or isinstance(image, PythonImage)):
            raise ValueError(
                f"{name}: simulated nodes run only Python: "
                "add --runtime oci, or give `python: DIRECTORY`"
            )
    return dict(value)


def given_values(objects: Iterable[Object]) -> frozenset[str]:
    """Return the values in the user's manifests, and the times and UUIDs inside them."""
    plain = (obj for obj in objects if obj.get("kind") != "CustomResourceDefinition")
    values = {str(value) for obj in plain for _, value in fields_of(obj)}
    return frozenset(values.union(*map(given_forms, values)))
