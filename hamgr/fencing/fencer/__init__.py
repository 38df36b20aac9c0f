"""Makes sure that an old writer cannot write any more, proves it, and writes the proof down.

`fencer.Fencer` runs fences; `machine` decides, `observe` looks, `effects` acts, `guard` holds back; `levels/` has one
module for each level.
"""
