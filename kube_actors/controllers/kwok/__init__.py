"""Runs KWOK ``Stage`` objects as kwok does; needs the ``kwok`` extra.

A stage specifies what happens to an object some time after it matches. Nodes annotated
``kwok.x-k8s.io/node: fake`` have no kubelet: only stages drive them and their pods, and no other
node or pod is touched. Stages are configuration and are trusted like code: a jq query may never
terminate. Source: KWOK's "Stages Configuration", ``kwok.x-k8s.io/v1alpha1``.
"""

from kube_actors._base.dependencies import require_extra

require_extra("kwok", "KWOK's Stage format", "gotpl", "jq")

from kube_actors.controllers.kwok.actor import run_stages
from kube_actors.controllers.kwok.stage import read_stages

__all__ = ["read_stages", "run_stages"]
