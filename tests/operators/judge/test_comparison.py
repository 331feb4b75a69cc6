"""Generated names, volatile values and the order of differences."""

from base64 import b64encode
from random import Random
from typing import Any

import orjson
import pytest

from kube_actors.faults import Traced
from kube_actors.operators import Change, JudgedRecord, Key, Mask, Moment, redact_secret


def obj(resource: str, name: str, owner: str = "", metadata: Any = None, **fields: Any) -> Any:
    owners = {"ownerReferences": [{"name": owner, "uid": owner}]} if owner else {}
    meta = {"name": name, "uid": "u", **owners, **(metadata or {})}
    return Key("", resource, "n", name), {"metadata": meta, **fields}


def run(*objects: Any) -> JudgedRecord:
    for number, (_, body) in enumerate(objects):
        body["metadata"]["uid"] = f"{number:08x}-0000-0000-0000-000000000000"
    uids = {key.name: body["metadata"]["uid"] for key, body in reversed(objects)}
    for _, body in objects:
        for owner in body["metadata"].get("ownerReferences", ()):
            owner["uid"] = uids[owner["name"]]
    lines = [Traced(at_s=0, verb="create", resource=key.resource, code=201) for key, _ in objects]
    return JudgedRecord(0, [Moment(0, 1, line) for line in lines], dict(objects))


def differences(mask: Mask, one: JudgedRecord, other: JudgedRecord) -> list[tuple[Any, ...]]:
    resources = {key.resource for key in other.end}
    found = mask.differences(one.end, other.end, resources)
    return [(str(key), path, actual, expected) for key, path, actual, expected in found]


def deployment(seed: int, image: str = "v1") -> JudgedRecord:
    name, hashed, suffix = (Random(f"{seed}{number}").randbytes(4).hex() for number in range(3))
    worker = f"worker-{name}"
    labels = {"labels": {"pod-template-hash": hashed}}
    replicas = f"{worker}-{hashed}"
    generated = labels | {"generateName": f"{replicas}-"}
    return run(
        obj("deployments", worker),
        obj("deployments", "worker-static", spec={"peers": {worker: f"http://{worker}:80"}}),
        obj("replicasets", replicas, worker, labels),
        obj("pods", f"{replicas}-{suffix}", replicas, generated, spec={"image": image}),
        obj("pods", "plain"),
    )


@pytest.mark.parametrize("seed", range(0, 40, 4))
def test_objects_owned_by_an_object_with_a_generated_name_are_compared_in_full(seed: int) -> None:
    mask = Mask().learn(deployment(seed), deployment(seed + 1))
    assert (mask.learned, mask.names.patterns) == (frozenset(), {("deployments", "worker-*")})
    assert differences(mask, deployment(seed + 2), deployment(seed)) == []
    assert differences(mask, deployment(seed + 3, "v2"), deployment(seed)) == [
        ("pods n/worker-*-*-*", ".spec.image", "v2", "v1")
    ]


def test_objects_with_the_same_generate_name_are_paired_across_runs_by_owner_and_similarity() -> (
    None
):
    def jobs(*owners_and_data: tuple[str, str]) -> JudgedRecord:
        job_objects = (
            obj("jobs", f"job-{number}", owner, {"generateName": "job-"}, data=data)
            for number, (owner, data) in enumerate(owners_and_data)
        )
        return run(obj("widgets", "a"), obj("widgets", "b"), *job_objects)

    expected = jobs(("a", "1"), ("a", "2"), ("b", "3"))
    assert differences(Mask(), jobs(("b", "3"), ("a", "2"), ("a", "1")), expected) == []
    assert differences(Mask(), jobs(("b", "1"), ("a", "2"), ("a", "3")), expected) == [
        ("jobs n/job-*", ".data", "1", "3"),
        ("jobs n/job-*", ".data", "3", "1"),
    ]


@pytest.mark.parametrize(
    ("item", "compared"),
    [("[2026-01-01 00:00:07,123| INFO] Deploying", False), ("backup-2026-01-01T00:00:07Z", True)],
)
def test_list_lengths_are_compared_between_runs_unless_the_list_holds_log_lines(
    item: str, compared: bool
) -> None:
    short, long = (run(obj("widgets", "a", status={"past": [item] * number})) for number in (1, 2))
    assert bool(differences(Mask(), long, short)) == compared


def test_kopf_retry_count_is_ignored_but_the_handlers_outcome_is_compared() -> None:
    def handled(retries: int, success: bool) -> JudgedRecord:
        progress = {"retries": retries, "success": success}
        annotations = {"example.com/create": orjson.dumps(progress).decode()}
        status = {"kopf": {"progress": {"create": progress}}}
        return run(obj("widgets", "a", "", {"annotations": annotations}, status=status))

    assert differences(Mask(), handled(2, True), handled(1, True)) == []
    assert len(differences(Mask(), handled(1, False), handled(1, True))) == 2


def test_a_map_with_generated_keys_is_ignored_but_its_sibling_fields_are_still_compared() -> None:
    def run_with(key: str, size: int = 1) -> JudgedRecord:
        return run(obj("widgets", "a", status={"sessions": {key: 1}, "size": size}))

    mask = Mask().learn(run_with("x1"), run_with("x2"))
    assert differences(mask, run_with("x3", 2), run_with("x1")) == [
        ("widgets n/a", ".status.size", 2, 1)
    ]


def test_annotation_differences_are_listed_last_and_omit_kopfs_last_handled_configuration() -> None:
    def run_with(value: str) -> JudgedRecord:
        metadata = {
            "annotations": {"a": value, "kopf.zalando.org/last-handled-configuration": value}
        }
        return run(obj("a", "a", "", metadata), obj("z", "z", status={"phase": value}))

    assert differences(Mask(), run_with("x"), run_with("y")) == [
        ("z n/z", ".status.phase", "x", "y"),
        ("a n/a", ".metadata.annotations.a", "x", "y"),
    ]


@pytest.mark.parametrize(
    ("one", "other", "equal"),
    [
        ("at 2026-01-01T00:00:00.5+00:00", "at 2027-02-02T10:00:00Z", True),
        ("1767225600.25", "1767312000", True),
        ("at 2026-01-01T00:00:00Z by a", "at 2026-01-01T00:00:00Z by b", False),
    ],
)
def test_timestamps_in_a_secret_are_masked_before_its_values_are_hashed(
    one: str, other: str, equal: bool
) -> None:
    first, second = (
        redact_secret(
            {"metadata": {"annotations": {"a": text}}, "data": {"a": b64encode(text.encode())}}
        )
        for text in (one, other)
    )
    assert (first["data"] == second["data"]) == equal
    assert (first["metadata"] == second["metadata"]) == equal


@pytest.mark.parametrize(
    ("times_s", "masked"),
    [((10, 20, 30, 40, 50), True), ((8, 16, 32), True), ((1, 2, 3), False), ((1, 1.1, 50), False)],
)
def test_a_field_that_keeps_changing_until_the_end_of_a_run_is_excluded_from_comparison(
    times_s: Any, masked: bool
) -> None:
    record = run(obj("widgets", "a"))
    ((key, plain),) = record.end.items()
    for count, at_s in enumerate(times_s):
        change = Change(count, key, plain | {"count": count}, plain | {"count": count + 1})
        record.moments.append(Moment(at_s, 1, change))
    record.moments.append(record.moments[0]._replace(at_s=55))
    assert bool(Mask().learn_volatile([record]).learned) == masked


@pytest.mark.parametrize(("size", "count"), [(1, 0), (2, 1)])
def test_a_json_copy_of_an_object_in_an_annotation_is_compared_without_kind_and_api_version(
    size: int, count: int
) -> None:
    def with_copy(**copy: Any) -> JudgedRecord:
        annotations = {"spec": orjson.dumps(copy).decode()}
        return run(obj("ingresses", "a", metadata={"annotations": annotations}))

    listed = with_copy(kind="Site", apiVersion="a.io/v1", metadata={"uid": "u"}, size=size)
    assert len(differences(Mask(), listed, with_copy(metadata={"uid": "u"}, size=1))) == count
