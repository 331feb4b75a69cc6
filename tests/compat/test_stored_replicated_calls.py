"""A ``Replicated`` log still opens if an early release logged a call that never fit its method."""

import pytest

from kube_actors.lab import LabError
from kube_actors.replicated.machine import Machine
from kube_actors.replicated.outcomes import FILE_NAME
from tests.compat.lab_samples import Board, board


@pytest.mark.anyio
@pytest.mark.real_time
async def test_a_call_that_never_fit_is_skipped_only_in_a_log_without_outcomes(tmp_path, caplog):
    with pytest.MonkeyPatch.context() as patch:
        # As release ebf3a89b did, log a call without checking it.
        patch.setattr(Machine, "_describe_mismatch", lambda *_: "")
        async with board(tmp_path) as replica:
            with pytest.raises(TypeError):
                await replica.write(Board.post)
            await replica.write(Board.post, "kept")
    with pytest.raises(LabError, match="parameters differ"):
        async with board(tmp_path) as replica:
            await replica.read(id)
    (tmp_path / "board" / FILE_NAME).unlink()
    for _ in range(2):
        async with board(tmp_path) as replica:
            assert await replica.read(lambda board: board.pinned) == ["kept"]
    assert "the call has no effect" in caplog.text
