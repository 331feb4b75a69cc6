"""Reports: a fault search as an HTML page or JUnit XML, and a run as a diagram or Perfetto trace.

Every fault search describes its result as a ``Report``: a ``CampaignVerdict``, and blocks such as
tables and charts. ``closing`` words that verdict for the terminal and for JSON.
All HTML comes from templates that escape by default. ``html.render``, ``perfetto.render`` and
``junit.render`` each return a file's content.
"""

from kube_actors.campaign.report import campaign, closing, html, junit, perfetto
from kube_actors.campaign.report.page import (
    Bar,
    Block,
    Code,
    Columns,
    Event,
    Events,
    Grid,
    Lane,
    Links,
    Log,
    LogLine,
    Report,
    Section,
    Series,
    Swimlanes,
    Table,
    Text,
    Timeline,
)

__all__ = [
    "Bar",
    "Block",
    "Code",
    "Columns",
    "Event",
    "Events",
    "Grid",
    "Lane",
    "Links",
    "Log",
    "LogLine",
    "Report",
    "Section",
    "Series",
    "Swimlanes",
    "Table",
    "Text",
    "Timeline",
    "campaign",
    "closing",
    "html",
    "junit",
    "perfetto",
]
