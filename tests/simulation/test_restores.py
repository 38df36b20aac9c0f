"""The restore campaign is clean on the model, and finds the bugs that are planted in a copy of hamgr."""

import pytest
from fixtures.restore_campaign import play
from fixtures.restore_campaign.schedules import ACTIONS, draw_schedule
from hamgr_sandbox.campaign.bugs import Bug, Change, copy_with

from simulation.launch import simulate

pytestmark = pytest.mark.timeout(600)


def plant(seed, rule, *changes):
    return seed, Bug(tuple(Change(f"hamgr/{file}.py", old, new) for file, old, new in changes), rule)


BUGS = {
    "scale-down-before-the-deletion": plant(
        4,
        play.OVERLAP,
        (
            "cli/restore/steps",
            "        return Step.DELETE_CLAIM\n",
            "        return _await_pods(reading) or Step.DELETE_CLAIM\n",
        ),
    ),
    "old-disk-not-retained": plant(
        48,
        play.ERASED,
        ("cli/restore/preparation", "        retain_volume(kube, subject.volume)\n", "        pass\n"),
        (
            "cli/restore/swap",
            "if claim is not None and (volume",
            "if claim and 'restore' in claim['metadata']['name'] and (volume",
        ),
    ),
    "another-snapshots-disk-is-used": plant(
        729,
        play.UNTRUE,
        ("cli/restore/preparation", "(not is_useful or is_terminating(staged))", "is_terminating(staged)"),
        ("cli/restore/preparation", " or snapshot_behind(claim) != snapshot.name", ""),
    ),
    "unfinished-restore-stays-a-notice": plant(
        52, play.SILENT, ("keep_data/disks/restores", "UNFINISHED_AFTER_S = 90.0", "UNFINISHED_AFTER_S = 9e9")
    ),
    "small-disk-is-reserved-in-vain": plant(
        866, play.EMPTY, ("cli/restore/reservation", '        spec["capacity"] = {"storage": wanted}\n', "")
    ),
    "unchosen-disk-is-a-warning": plant(
        2695, play.UNCHOSEN, ("api/codes", '"claim-replaced disk-full"', '"disk-full"')
    ),
    "deleted-claim-refuses-the-fence": plant(
        54, play.STUCK, ("protect/workloads/fenceability", "self._is_being_restored(placement, claim))", "False)")
    ),
}
SEEDS = [26, 85, 100_011, *(seed for seed, _ in BUGS.values())]


def play_seeds(*seeds, source=None):
    return simulate(*seeds, source=source, program="simulation.restores")


def test_the_fixed_seeds_are_clean():
    results = play_seeds(*SEEDS)
    assert (len(results), [each for each in results if each["found"]]) == (len(SEEDS), [])


def test_a_hundred_seeds_reach_every_action():
    assert {action.name for seed in range(100) for action in draw_schedule(seed).actions} == set(ACTIONS)


@pytest.mark.parametrize("name", BUGS)
def test_each_bug_can_still_be_planted(name, tmp_path):
    _, bug = BUGS[name]
    copy_with(bug, tmp_path)
    assert all(change.old not in (tmp_path / change.file).read_text() for change in bug.changes)


@pytest.mark.long
@pytest.mark.parametrize("name", BUGS)
def test_a_planted_bug_breaks_its_rule(name, tmp_path):
    seed, bug = BUGS[name]
    copy_with(bug, tmp_path)
    (result,) = play_seeds(seed, source=tmp_path)
    assert bug.rule in [line.partition(":")[0] for line in result["found"]], result
