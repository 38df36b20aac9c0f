"""The fencing levels, one a module: each exports a `LevelSpec` as `LEVEL`."""
