"""`hamgr drill trial`: a scratch database survives the real loss of a node, or the result says why not."""
