from hamgr.kube.claim_marks import Marks, choose_disk, clear_marks, mark_member, mark_stale, read_marks


def claim(name, patch=None):
    metadata = (patch or {}).get("metadata", {})
    return {"metadata": {"name": name} | {key: {k: v for k, v in metadata[key].items() if v} for key in metadata}}


def test_a_stale_claim_names_the_claim_that_went_on():
    assert read_marks(claim("data", mark_stale("db", "data-1"))) == Marks("db", "stale", "data-1")


def test_choosing_a_disk_marks_the_other_claims_of_its_set_before_it_clears_the_kept_one():
    claims = [claim("a", mark_member("db")), claim("b", mark_member("db")), claim("c", mark_member("x")), claim("d")]
    assert choose_disk(claims, "a") == [("b", mark_stale("db", "a")), ("a", clear_marks())]


def test_choosing_a_stale_disk_makes_the_disk_that_went_on_stale():
    claims = [claim("a", mark_stale("db", "b")), claim("b")]
    assert choose_disk(claims, "a") == [("b", mark_stale("db", "a")), ("a", clear_marks())]
