"""A small operator with a Helm chart and webhooks, for tests of deployments and scenarios."""

from pathlib import Path
from typing import Any

import yaml

FOLDER = Path(__file__).parent
OPERATOR, CHART, CRD = FOLDER / "widgets.py", FOLDER / "chart", FOLDER / "chart/crds/crd.yaml"


def widget(version: str = "v1", **spec: Any) -> dict[str, Any]:
    head = {"apiVersion": f"example.com/{version}", "kind": "Widget"}
    return {**head, "metadata": {"name": "one"}, "spec": spec}


def manifests() -> list[dict[str, Any]]:
    """Return the chart's objects for the namespace "ops", without its hook and without helm."""
    values = yaml.safe_load((CHART / "values.yaml").read_text())
    text = (CHART / "templates/operator.yaml").read_text()
    for expression, value in {
        ".Release.Name": "widgets",
        ".Release.Namespace": "ops",
        ".Values.greeting": values["greeting"],
        "toJson .Values.verbs": str(values["verbs"]),
    }.items():
        text = text.replace("{{ " + expression + " }}", value)
    objects = yaml.safe_load_all(f"{CRD.read_text()}\n---\n{text}")
    return [obj for obj in objects if obj["kind"] != "Job"]
