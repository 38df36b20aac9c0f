"""The accounts of a set: the one by which replicas log in is made and kept by hamgr, where its own may do that."""

from __future__ import annotations

from dataclasses import replace

from hamgr_agents.sql import Login, Session, unlogged

_ACCESS_DENIED = (1045, 1698)


def keep_replica_account(master: Session, account: str, password: str, *, tls: bool = False) -> None:
    """Have replicas log in with this password: the account is made where it is missing, and gets a password that has
    changed in its Secret. tls: whether it is to log in by TLS alone.

    Not in the binary log: it would wait for an acknowledgement of the replicas that need it to log in, and hold up what
    else hamgr has to write. Who is promoted later looks after the account of its own.

    Raises PermissionError, with what is to be done by hand; what sessions raise.
    """
    import pymysql

    own: Login = replace(master.login, user=account, password=password)
    logs_in = False
    try:
        with Session(own) as session:
            logs_in = True
            if tls == any("REQUIRE SSL" in str(grant) for (grant,) in session.rows("SHOW GRANTS")):
                return
    except pymysql.MySQLError as error:
        if error.args[:1] not in [(code,) for code in _ACCESS_DENIED]:
            raise
    try:
        with unlogged(master):
            master.run("CREATE USER IF NOT EXISTS %s@'%%' IDENTIFIED BY %s", account, password)
            master.run(f"ALTER USER %s@'%%' IDENTIFIED BY %s REQUIRE {'SSL' if tls else 'NONE'}", account, password)
            master.run("GRANT REPLICATION SLAVE ON *.* TO %s@'%%'", account)
    except pymysql.MySQLError as error:
        barred = f"{master.login.user} may not change that ({error.args[-1]})"
        if not logs_in:
            raise PermissionError(
                f"account {account} cannot log in with the password of its Secret, and {barred}: give it that password "
                "on the master, and REPLICATION SLAVE"
            ) from error
        if not tls:
            told = (
                f"account {account} requires TLS, which is not enabled on every instance, and {barred}: give it "
                "REQUIRE NONE"
            )
            raise PermissionError(told) from error
