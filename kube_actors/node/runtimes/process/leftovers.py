"""What a node that was killed has left in its directory, and running."""

from pathlib import Path

from kube_actors.boundary import make_private_directory, remove_tree
from kube_actors.node.runtimes.process.group import start_ticks
from kube_actors.node.runtimes.process.keeper import kill_group


def clear_leftovers(root_dir: Path) -> None:
    """Kill what a former owner of the directory left running, then empty its pods.

    A pid file counts only while the process started when the file says: numbers are reused.
    """
    pods = root_dir / "pods"
    for pid_file in sorted(pods.glob("*/containers/*/*.pid")):
        words = pid_file.read_text().split()
        if len(words) == 2 and words[1] == str(start_ticks(int(words[0]))):
            kill_group(int(words[0]))
    remove_tree(pods)
    make_private_directory(pods)
