"""The parts that a session runs beside its decisions. `lineup.py` lists them, and `builders.py` creates them."""
