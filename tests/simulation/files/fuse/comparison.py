"""Runs the same operations on FUSE and on ext4, then cuts the power of both."""

import os
import shutil
from collections import Counter
from pathlib import Path

from kube_actors.simulation.files import Undone
from tests.simulation.files.fuse.disks import Ext4Disk, FuseDisk
from tests.simulation.files.fuse.model import Found, Model
from tests.simulation.files.fuse.operations import Operations, read_tree

_NAME_LOSSES = ("creation", "rename", "removal")


def compare(directory: Path, seeds: range, defect: str = "") -> Counter[str]:
    """Fail at the first wrong result. Return how often each kind of outcome was seen."""
    os.umask(0o002)
    os.setgroups([])
    # The server stores its files on ext4, as it mostly does, but syncs them to memory.
    host = Ext4Disk(directory / "host").root
    seen = Counter[str]()
    for seed in seeds:
        try:
            seen += _compare_seed(
                FuseDisk(host / "fuse", defect), Ext4Disk(directory / "ext4"), seed
            )
        except AssertionError as error:
            error.add_note(f"seed {seed}")
            raise
        shutil.rmtree(host / "fuse")
        shutil.rmtree(directory / "ext4")
    return seen


def _compare_seed(ours: FuseDisk, reference: Ext4Disk, seed: int) -> Counter[str]:
    disks = ours, reference
    runs = [Operations(disk.root, seed) for disk in disks]
    _run_both(runs, 100)
    for disk, run in zip(disks, runs, strict=True):
        run.close()
        disk.unmount()
        disk.mount()
        run.model.sync_all()
        run.model.explain(read_tree(disk.root))
    assert read_tree(ours.root) == read_tree(reference.root), "the trees differ"
    _run_both(runs, 20 + seed * 37 % 130)
    losses = ours.cut_power(str(seed))
    reference.cut_power(str(seed))
    trees = []
    for disk, run in zip(disks, runs, strict=True):
        run.close()
        disk.unmount()
        disk.mount()
        trees.append(read_tree(disk.root))
        disk.unmount()
    try:
        runs[1].model.explain(trees[1])
    except AssertionError as error:
        raise AssertionError(f"the model rejects ext4: {error}") from error
    seen = _check_losses(runs[0].model, trees[0], losses)
    return seen + Counter(f"{entry[0]}: {_outcome(entry[-1])}" for entry in runs[0].log)


def _outcome(result: object) -> str:
    return result if isinstance(result, str) else "done"


def _run_both(runs: list[Operations], count: int) -> None:
    for _ in range(count):
        for run in runs:
            run.run(1)
        ours, reference = (run.log[-1] for run in runs)
        assert ours == reference, f"the results differ:\nFUSE {ours}\next4 {reference}"


def _check_losses(model: Model, tree: dict[str, Found], losses: list[Undone]) -> Counter[str]:
    """Check the tree, and that the reported losses are what it lacks. Count them by kind."""
    seen = Counter(loss.kind for loss in losses)
    moment = len(model.moments) - 1 - sum(seen[kind] for kind in _NAME_LOSSES)
    assert moment in model.explain(tree), f"other names were lost than reported: {losses}"
    names = model.moments[moment]
    reports = {names[loss.path]: loss for loss in losses if loss.kind not in _NAME_LOSSES}
    for inode, loss in reports.items():
        assert len(inode.contents) > 1, f"nothing was unsynced, but {loss} is reported"
    for path, inode in names.items():
        content, written = tree[path].content, inode.contents[-1]
        seen["torn file"] += content not in inode.contents
        # What is written to a removed file is not reported.
        if content != written and inode in model.names.values():
            assert inode in reports, f"the loss of {path} is not reported"
            start, end = reports[inode].offset, reports[inode].offset + reports[inode].length
            for offset, byte in enumerate(written):
                is_missing = byte and content[offset : offset + 1] != bytes([byte])
                assert not is_missing or start <= offset < end, f"{offset} is not reported"
    return seen
