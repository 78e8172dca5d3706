"""What hosted Git services ask of their clients: manners for an :class:`HttpsServer`.

They are as the services document them, or as the authors of dulwich, isomorphic-git, ocaml-git and go-git have met them.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from http import HTTPStatus

from tests.integration.gitops.git_servers import HttpsServer, Request, Work

REPOSITORY = "/shop.git"
REFS, UPLOAD_PACK = "/info/refs", "/git-upload-pack"

Rule = Callable[[Request, str], HTTPStatus | None]
"""How a request for a path is refused, if it is."""


def only_git(request: Request, _: str) -> HTTPStatus | None:
    """Other programs are taken for browsers, and there is no page at these addresses."""
    return None if request.headers.get("User-Agent", "").startswith("git/") else HTTPStatus.NOT_FOUND


def only_multi_ack(request: Request, _: str) -> HTTPStatus | None:
    """ "TF401041: Clients must support multi-ack"."""
    return HTTPStatus.BAD_REQUEST if request.command == "POST" and b" multi_ack" not in request.content else None


def with_suffix(_: Request, path: str) -> HTTPStatus | None:
    """The repository's own address ends in ``.git``, and others lead there."""
    return None if path.endswith(".git") else HTTPStatus.MOVED_PERMANENTLY


@dataclass(frozen=True, slots=True, kw_only=True)
class Host:
    """One service. ``paths``: the ways to write a repository's address. ``settings``: of Git, for what it serves."""

    name: str
    paths: tuple[str, ...]
    rule: Rule = lambda _request, _path: None
    version_2: bool = True
    settings: Mapping[str, str] = field(default_factory=lambda: {"uploadpack.allowAnySHA1InWant": "true"})

    def play(self, server: HttpsServer, work: Work) -> None:
        """The server behaves as this host does."""
        server.version_2 = self.version_2
        for name, value in self.settings.items():
            work.served("config", name, value)
        server.instead = self._answered

    def _answered(self, request: Request) -> bool:
        """Whether the host has refused; otherwise the request leads to the one repository."""
        end = request.path.index(UPLOAD_PACK if request.command == "POST" else REFS)
        path, question = request.path[:end], request.path[end:]
        status = self.rule(request, path) if path.lstrip("/") in self.paths else HTTPStatus.NOT_FOUND
        if status is None:
            request.path = REPOSITORY + question
            return False
        moved = {"Location": f"{path}.git{question}"} if status is HTTPStatus.MOVED_PERMANENTLY else {}
        request.answer(status, **moved)
        return True


NO_FILTER = {"uploadpack.allowFilter": "false"}
FILTERS_WITHOUT_LIMIT = {"uploadpackfilter.blob:limit.allow": "false"}

HOSTS = (
    Host(name="GitHub", paths=("team/shop.git", "team/shop"), rule=only_git),
    Host(name="GitLab", paths=("team/part/shop.git", "team/part/shop"), rule=with_suffix),
    Host(name="Bitbucket", paths=("team/shop.git", "team/shop"), rule=only_git),
    Host(name="Gitea", paths=("team/shop.git", "team/shop")),
    Host(
        name="Azure DevOps",
        paths=("team/project/_git/shop",),
        rule=only_multi_ack,
        version_2=False,
        settings=FILTERS_WITHOUT_LIMIT,
    ),
    Host(name="AWS CodeCommit", paths=("v1/repos/shop",), rule=only_multi_ack, version_2=False, settings=NO_FILTER),
)
