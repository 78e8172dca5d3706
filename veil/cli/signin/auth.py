"""Implements `veil auth`, which asks the node who the user is and what the user may do."""

from typing import Any

import click

from veil.client.command_line.connection import NodeConnection, namespace_option
from veil.client.command_line.examples import examples
from veil.client.command_line.groups import CommandGroup
from veil.errors import ConfigInvalid

_MYSELF = "/apis/authentication.k8s.io/v1/selfsubjectreviews"
_REVIEWS = "/apis/authorization.k8s.io/v1"


@click.group(cls=CommandGroup)
def auth() -> None:
    """Show who you are, and what you may do."""


@auth.command(short_help="show your name, groups and organisation")
@click.pass_obj
def whoami(connection: NodeConnection) -> None:
    """Show your name, your groups and the node's organisation."""
    user = _review(connection, _MYSELF, {})["userInfo"]
    for label, values in {"user": [user["username"]], "groups": user["groups"], **user.get("extra", {})}.items():
        click.echo(f"{label + ':':14}{', '.join(values)}")


# Many arguments: click passes one for each option.
@auth.command(
    "can-i",
    short_help="ask whether you may do something",
    epilog=examples(
        {
            "ask about one action": "veil auth can-i delete workload/hello -n shop",
            "ask about a shell": "veil auth can-i create instances --subresource exec",
            "list what another user may do": "veil auth can-i --list --as oidc:ada",
        }
    ),
)
@click.argument("verb", default="")
@click.argument("resource", default="")
@click.option("--subresource", default="", help="a part of the resource, such as log, exec or scale")
@click.option("--list", "lists", is_flag=True, help="list everything that you may do")
@click.option("-A", "--all-namespaces", is_flag=True, help="ask about all namespaces at once")
@click.option("--as", "user", default="", help="ask for this user")
@click.option("--as-group", "groups", multiple=True, help="a group of that user; can be repeated")
@namespace_option
@click.pass_obj
def can_i(
    connection: NodeConnection,
    verb: str,
    resource: str,
    subresource: str,
    lists: bool,
    all_namespaces: bool,
    user: str,
    groups: tuple[str, ...],
    namespace: str,
) -> None:
    """Ask whether you may do something. The exit code is 1 for no.

    RESOURCE is KIND, KIND/NAME, PLURAL.GROUP or a path such as /metrics.

    Your organisation's other nodes fetch a changed binding at once, and compare every 30 seconds; less often among more than 17
    nodes. After a start, a node answers users with 503 until it has caught up, or has had no answer for 30 seconds.

    If two nodes change one role or binding, a deletion wins, and otherwise the later change. Nodes remember the last 4,096
    deleted names of each namespace. Roles and bindings end with their namespace, and a node brings none to another
    organisation.

    A role or binding without the annotation veil.dev/in-effect was stored while roles had no effect. It counts only after you
    delete it and create it again.

    Unlike in Kubernetes, you cannot change the built-in roles. ServiceAccounts as subjects and an aggregationRule are stored
    with a warning, and have no effect. A status needs the permission for the whole object. exec, attach, portforward and uplink
    need create, also by a WebSocket. Writing a GitSource needs create, update and delete for all kinds of veil.dev that it can
    apply, and its preview needs get. With ?permitted=true, a list across namespaces has those where the user may list.

    A role gives at most 20,000 combinations of verb, group, resource and name. The roles and bindings of one namespace take at
    most 1 MiB, and so do the cluster-wide ones.
    """
    if (verb or subresource) if lists else not resource:
        raise click.UsageError("Give a verb and a resource, or --list.")
    where = "" if all_namespaces else connection.namespace(namespace)
    as_headers = _impersonation_headers(connection, user, groups) if user or groups else ()
    if lists:
        _print_rules(_review(connection, f"{_REVIEWS}/selfsubjectrulesreviews", {"namespace": where}, as_headers))
        return
    if resource.startswith("/"):
        spec = {"nonResourceAttributes": {"verb": verb, "path": resource}}
    else:
        spec = {"resourceAttributes": {"verb": verb, "namespace": where, "subresource": subresource, **_parse_resource(resource)}}
    answer = _review(connection, f"{_REVIEWS}/selfsubjectaccessreviews", spec, as_headers)
    click.echo("yes" if answer["allowed"] else f"no - {answer['reason']}")
    if not answer["allowed"]:
        click.get_current_context().exit(1)


def _impersonation_headers(connection: NodeConnection, user: str, groups: tuple[str, ...]) -> tuple[tuple[str, str], ...]:
    """Returns the headers that impersonate a user.

    Raises ConfigInvalid if the node ignores them, because it would then answer for the sender.
    """
    if not all(name and name.isprintable() for name in (user, *groups)):
        raise ConfigInvalid("--as and --as-group need printable names, and --as-group needs --as", hint="add --as USER")
    headers = (("Impersonate-User", user), *(("Impersonate-Group", group) for group in groups))
    if _review(connection, _MYSELF, {}, headers)["userInfo"]["username"] != user.strip():
        raise ConfigInvalid("this node has no roles, and cannot answer for another user", hint="update the node")
    return headers


def _parse_resource(text: str) -> dict[str, str]:
    """Returns the group, resource and name that ``text`` means. Raises ConfigInvalid for an unknown kind."""
    from veil.client.kinds import NEEDLESS, ROLES, find

    word, _, name = text.partition("/")
    if "." in word:
        plural, _, group = word.partition(".")
        return {"group": group, "resource": plural, "name": name}
    match = next((kind for kind in (*ROLES, *NEEDLESS) if word.lower() in (kind.plural, kind.kind.lower())), None) or find(word)
    return {"group": match.group, "resource": match.plural, "name": name}


def _print_rules(status: Any) -> None:
    from veil.client.command_line.output import columns

    rows = [
        [" ".join(rule.get(key, ())) for key in ("resources", "apiGroups", "resourceNames", "verbs")]
        for rule in status["resourceRules"]
    ]
    rows += [[path, "", "", " ".join(rule["verbs"])] for rule in status["nonResourceRules"] for path in rule["nonResourceURLs"]]
    click.echo("\n".join(columns(["RESOURCE", "GROUP", "NAMES", "VERBS"], sorted(rows))))


def _review(connection: NodeConnection, path: str, spec: object, headers: tuple[tuple[str, str], ...] = ()) -> Any:
    import msgspec

    from veil.client.requests import Call

    with connection.client() as client:
        return client.send(Call(method="POST", path=path, headers=headers, body=msgspec.json.encode({"spec": spec})))["status"]
