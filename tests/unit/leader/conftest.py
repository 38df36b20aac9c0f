from fixtures.quiet_log import quiet_log  # noqa: F401
