"""Experiments: measure protocols on virtual time, for many combinations of settings and seeds.

An ``Experiment`` is read from a file or a dict, and ``compare`` turns it into ``Results``: each
metric with a 95 % confidence interval over the seeds, as a table, CSV, JSON or a plot. The figures
depend only on the experiment, never on the machine. The directory ``shipped`` holds the built-in
experiments.
"""

from kube_actors.lab.experiments.client_counts import ClientCounts
from kube_actors.lab.experiments.definition import SHIPPED, Experiment
from kube_actors.lab.experiments.estimates import Estimate, mean, percentile, ratio
from kube_actors.lab.experiments.measurement import compare, encoded_size
from kube_actors.lab.experiments.plot_files import replaceable_plot
from kube_actors.lab.experiments.results import Results, Row

__all__ = ["Estimate", "Experiment", "Results", "Row", "compare", "mean", "percentile", "ratio"]
