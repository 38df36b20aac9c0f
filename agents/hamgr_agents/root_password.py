"""The variables by which MariaDB's images take their passwords, and what to do if they do not give root's."""

from hamgr.kube.errors import Forbidden
from hamgr.kube.objects import Obj
from hamgr_agents.passwords import PasswordSource, ReadKey, find_password, find_set_variable
from hamgr_agents.pod_template import secret_behind

_ROOT = ("MARIADB_ROOT_PASSWORD", "MYSQL_ROOT_PASSWORD")
_APPLICATION = ("MARIADB_PASSWORD", "MYSQL_PASSWORD")
PASSWORD_VARIABLES = (*_ROOT, *_APPLICATION)
_EMPTY = ("MARIADB_ALLOW_EMPTY_ROOT_PASSWORD", "MYSQL_ALLOW_EMPTY_PASSWORD")
_OBSTACLES = {
    **dict.fromkeys(
        ("MARIADB_RANDOM_ROOT_PASSWORD", "MYSQL_RANDOM_ROOT_PASSWORD"),
        "made a random one, which only the log of the server's first start shows",
    ),
    "MARIADB_ROOT_PASSWORD_HASH": "gives only its hash",
    **{f"{name}_FILE": "names a file that is in no mounted Secret or ConfigMap" for name in _ROOT},
}
CHECK_ACCOUNT = "The template must give the account's current password, and the account must accept remote logins"
_NO_PASSWORD = "hamgr finds no password for root in the template"
_GIVE_PASSWORD = (
    "Put root's current password into a Secret, and pass it to the server's container as MARIADB_ROOT_PASSWORD. That "
    "restarts the server, and changes no account. Root must accept remote logins"
)


def find_root_password(pod: Obj, read: ReadKey) -> PasswordSource:
    """Return the source of root's password. Without one, try the application's, which some owners also give root."""
    if source := find_password(pod, _ROOT, read):
        return source
    source = find_password(pod, _APPLICATION, read)
    return PasswordSource() if source and find_set_variable(pod, _EMPTY, read) else source


def find_user_password(pod: Obj, read: ReadKey) -> PasswordSource:
    """Return the source for another account. A Secret comes first, because any other is probably root's."""
    if named := secret_behind(pod, PASSWORD_VARIABLES):
        return PasswordSource(*named)
    source = find_password(pod, _ROOT, read)
    if source and not source.config_map:
        return source
    return find_password(pod, _APPLICATION, read) or source


def explain_refused_root(pod: Obj, read: ReadKey) -> str:
    """Return where root's password came from, or why there is none, and the remedy. It quotes no value."""
    forbidden: list[PasswordSource] = []

    def read_and_note(source: PasswordSource) -> str:
        try:
            return read(source)
        except Forbidden:
            forbidden.append(source)
            raise

    if source := find_password(pod, _ROOT, read_and_note):
        origin = f"The password came from key {source.key} of {_name_holder(source)}. " if source.key else ""
        return origin + CHECK_ACCOUNT
    if forbidden:
        return f"hamgrd may not read {_name_holder(forbidden[0])}, which may have root's password. Give it that right"
    return explain_unknown_root(pod, read) or f"{_NO_PASSWORD}. {_GIVE_PASSWORD}"


def explain_unknown_root(pod: Obj, read: ReadKey) -> str:
    """Return the cause and the remedy if the template shows that root has a password, but does not give it."""
    variable = find_set_variable(pod, list(_OBSTACLES), read)
    return f"{_NO_PASSWORD}: {variable} {_OBSTACLES[variable]}. {_GIVE_PASSWORD}" if variable else ""


def _name_holder(source: PasswordSource) -> str:
    return f"Secret {source.secret}" if source.secret else f"ConfigMap {source.config_map}"
