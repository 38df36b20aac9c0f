"""What the leader writes into the event log."""

from hamgr.cluster.event_recorder import EventRecorder


def test_a_long_value_in_a_text_is_cut_and_the_remedy_stays():
    recorder, events = EventRecorder(None, None, lambda: 0.0), []
    recorder.annotate = lambda event: events.append(event) or event
    recorder.emit("snapshot_failed", f"there is no class {'x ' * 60_000}. Correct the annotation", reason="y " * 60_000)
    (event,) = events
    assert max(len(event.text), len(event.reason)) < 4100
    assert (event.text.startswith("there is no class"), event.text.endswith("Correct the annotation")) == (True, True)
