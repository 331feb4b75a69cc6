"""What the rules of custom resources cost: compile a schema with rules, and hold an object to them.

The object is of about 3 kB, as an operator's often are: texts, numbers, a list of 20 parts and
labels. ``--json`` gives one line for comparison over time, ``--smoke`` a size that only shows
it works.
"""

import argparse
import sys
import time
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

import orjson

from benchmarks.harness.report import Row, publish
from kube_actors.api.cel import Validations

PARTS = 20
RULES = {
    "compare two numbers": "self.spec.min <= self.spec.max",
    "a pattern": "self.spec.image.matches('^[a-z0-9./-]+:[a-z0-9.]+$')",
    "all of 20 parts": "self.spec.parts.all(p, p.size > 0 && p.name.startsWith('part-'))",
    "a quantity": "quantity(self.spec.memory).isLessThan(quantity('2Gi'))",
    "what may not change": "self.spec.image == oldSelf.spec.image",
}


def schema(*rules: str) -> dict[str, Any]:
    text = {"type": "string", "maxLength": 200}
    number = {"type": "integer"}
    part = {"type": "object", "properties": {"name": text, "size": number, "note": text}}
    fields = {
        "min": number,
        "max": number,
        "image": text,
        "memory": text,
        "parts": {"type": "array", "maxItems": 100, "items": part},
        "labels": {"type": "object", "additionalProperties": text, "maxProperties": 50},
    }
    return {
        "type": "object",
        "properties": {"spec": {"type": "object", "properties": fields}},
        "x-kubernetes-validations": [{"rule": rule} for rule in rules],
    }


def thing() -> dict[str, Any]:
    return {
        "apiVersion": "example.com/v1",
        "kind": "Thing",
        "metadata": {"name": "one", "namespace": "default"},
        "spec": {
            "min": 1,
            "max": 3,
            "image": "registry.example.com/team/web:1.27",
            "memory": "512Mi",
            "parts": [
                {"name": f"part-{each}", "size": each + 1, "note": "what this part is for " * 3}
                for each in range(PARTS)
            ],
            "labels": {f"example.com/label-{each}": "value" for each in range(20)},
        },
    }


def microseconds(run: Callable[[], object], *, smoke: bool) -> float:
    total, repetitions = (20, 1) if smoke else (2_000, 7)
    fastest = float("inf")
    for _ in range(repetitions):
        begun = time.process_time()
        for _ in range(total):
            run()
        fastest = min(fastest, time.process_time() - begun)
    return fastest / total * 1e6


def measure(*, smoke: bool) -> Sequence[Row]:
    found = thing()
    rows = []
    for name, text in RULES.items():
        rules = Validations.of(schema(text))
        assert rules.causes == ()
        assert rules.check(found, found) == []
        cost = microseconds(partial(rules.check, found, found), smoke=smoke)
        rows.append(Row(name, cost, "µs"))
    whole = schema(*RULES.values())
    rows.append(
        Row("compile all five", microseconds(lambda: Validations.of(whole), smoke=True), "µs")
    )
    return rows


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--smoke", action="store_true", help="a size that only shows it works")
    parser.add_argument("--json", action="store_true", help="one line for comparison over time")
    options = parser.parse_args()
    workload = (
        f"one object of {len(orjson.dumps(thing()))} bytes, processor time, fastest of 7 rounds"
    )
    publish("api_cel", workload, measure(smoke=options.smoke), as_json=options.json)


if __name__ == "__main__":
    sys.exit(main())
