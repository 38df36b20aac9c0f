"""`hamgr manifest`: the nightly dump of a MariaDB, the Job that loads a dump, and a scratch server."""
