"""Nothing is steered by the text of Veil's own messages: an error has a class, and a status has a field.

The check goes by names. It finds code that searches a message, and code that looks for a sentence in anything.
"""

import ast
import re
from collections.abc import Collection, Iterator
from pathlib import Path

import pytest

from tests.syntax import parsed
from veil.model.released import sentences

ROOT = Path(__file__).parents[2]

READERS = {
    "veil/model/released/sentences.py": "what 0.8.0 has only as words",
    "veil/model/wire/site_rules.py:refusals_in": "the sites' refusals, which 0.8.0 has only as words; this module writes them",
    # Texts of other programs.
    "veil/secrecy/access/roles.py:_read": "msgspec",
    "veil/host/agent/troubles.py:says_disk_is_full": "the kernel, quoted by a runtime",
    "veil/features/backups/restic/restoring.py:_verify": "restic",
    "veil/features/backups/restic/session.py:ResticSession": "restic",
    "veil/cluster/chain/endpoints/endpoint.py:translated": "a chain's endpoint",
    "veil/cluster/chain/endpoints/refusals.py": "a chain's endpoint",
    "veil/cluster/chain/reverts.py:from_refusal": "a chain's endpoint",
    "veil/cluster/chain/transactions/judgement.py:classify_refusal": "a chain's endpoint",
    "veil/cluster/chain/transactions/keystore.py:_decrypted": "eth-keyfile",
    "veil/cluster/chain/transactions/remote_signer.py:_is_unknown": "a signing server",
    "veil/features/kubernetes_member/runtime_checks.py": "Kubernetes",
    "veil/cli/instances/tar_copy.py:fetch": "tar",
    "veil/client/command_line/usage_errors.py:_has_extra_arguments": "click",
    "veil/features/gitops/fetch/ssh.py:explained": "ssh",
    "veil/features/gitops/render/kustomize.py:KustomizeInput": "kustomize",
    "veil/features/gitops/render/programs.py:RenderPrograms": "kustomize, helm and sops",
    "veil/features/gitops/render/secrecy.py:without_secrets": "kustomize and helm, to mask what they quote",
    "veil/model/manifest/parse.py:_explain": "PyYAML",
    "veil/cluster/members_chain/mempool.py": "geth",
    "veil/cluster/members_chain/registry.py": "geth",
    "veil/features/kubernetes_member/instances/status.py:_cause": "a kubelet",
    "veil/features/kubernetes_member/instances/status.py:_trouble": "a kubelet",
    "veil/features/kubernetes_member/instances/views.py:pod_view": "a kubelet",
    "veil/host/runtime/containerd/connection.py:translate": "containerd",
    "veil/features/virtual_node/network/stand_ins.py:StandIns": "Kubernetes",
    # These only look like messages.
    "veil/api/access/secret_files.py:check_whole": "the placeholder of a hidden value, in a user's manifest",
    "veil/api/kubernetes/protobuf.py:_unwrapped": "the name of a type",
    "veil/model/manifest/fates/describing.py:unhonoured_below": "a field's description, so that `veil explain` has it once",
    "veil/model/manifest/fates/empty_texts.py:_is_plain_text": "the name of a type",
    "veil/model/manifest/fates/judging.py:fate_at": "the name of a protobuf message",
    "veil/model/manifest/fates/messages.py:short": "the name of a protobuf message",
    "veil/host/signatures/bundles.py:tagged_bundle": "the type of a signature of cosign",
}
"""Says whose texts each module or function may read."""

_MESSAGE = re.compile(
    r"""(\b(message|hint|why|cause|note|warning|problem|trouble)|\.said|\['message'\]|\.get\('message'.*\)|\.args\[0\]"""
    r"""|\b(str|repr)\((error|refusal|failure))( or '')?\)?(\.(lower|casefold|strip)\(\))?$"""
)
_SENTENCE = re.compile(r"[A-Za-z]+ [a-z]+ [a-z]+")
_TEXT_SEARCHES = {"startswith", "endswith", "find", "index", "count", "partition", "rpartition", "split", "rsplit"}
_PATTERN_SEARCHES = {"search", "match", "fullmatch", "findall", "finditer"}


def is_sentence(node: ast.AST, constants: Collection[str]) -> bool:
    if isinstance(node, ast.Tuple | ast.Set | ast.List | ast.JoinedStr):
        return any(is_sentence(part, constants) for part in ast.iter_child_nodes(node))
    if isinstance(node, ast.Constant):
        return isinstance(node.value, str) and bool(_SENTENCE.search(node.value))
    return isinstance(node, ast.Name) and node.id in constants


def is_message(node: ast.AST) -> bool:
    return bool(_MESSAGE.search(ast.unparse(node)))


def reads_text(node: ast.AST, constants: Collection[str]) -> bool:
    """Comparing two messages is allowed: that only finds out whether there is news to show."""
    match node:
        case ast.Compare(left, [operator], [right]):
            if is_sentence(left, constants) or is_sentence(right, constants):
                return True
            if isinstance(operator, ast.In | ast.NotIn):
                return is_message(right)
            return isinstance(right, ast.Constant) and isinstance(right.value, str) and bool(right.value) and is_message(left)
        case ast.Call(ast.Attribute(text, method), [wanted, *_]) if method in _TEXT_SEARCHES:
            return is_message(text) or is_sentence(wanted, constants)
        case ast.Call(ast.Attribute(_, method), arguments) if method in _PATTERN_SEARCHES:
            return any(map(is_message, arguments))
        case ast.MatchValue(value):
            return is_sentence(value, constants)
    return False


def sentence_constants(tree: ast.Module) -> set[str]:
    return {ast.unparse(node.targets[0]) for node in tree.body if isinstance(node, ast.Assign) and is_sentence(node.value, ())}


def readers(sources: dict[str, str]) -> Iterator[tuple[str, str]]:
    """Yields the file and the outermost function or class of each place that reads a text."""
    trees = {file: parsed(source) for file, source in sources.items()}
    defined = {file.removesuffix(".py").replace("/", "."): sentence_constants(tree) for file, tree in trees.items()}
    for file, tree in trees.items():
        constants = sentence_constants(tree)
        for statement in tree.body:
            for node in ast.walk(statement):
                if isinstance(node, ast.ImportFrom):
                    constants |= {name.asname or name.name for name in node.names if name.name in defined.get(node.module, ())}
                elif reads_text(node, constants):
                    yield file, getattr(statement, "name", "")


def test_only_the_listed_code_reads_the_text_of_a_message() -> None:
    files = [path for folder in ("veil", "controllers") for path in (ROOT / folder).rglob("*.py")]
    sources = {str(path.relative_to(ROOT)): path.read_text() for path in files}
    places = {file if file in READERS else f"{file}:{name}" for file, name in readers(sources)}
    assert sorted(places - READERS.keys()) == [], "give the error a class, or the status a field"
    assert sorted(READERS.keys() - places) == [], "remove these exceptions"


@pytest.mark.parametrize(
    "code",
    [
        "error.message.startswith('refused')",
        "str(status.get('message', '')).startswith(reasons.QUEUED)",
        "f'container {name} ended' in message",
        "'full' in str(error).lower()",
        "PATTERN.fullmatch(condition['message'])",
        "error.hint == 'wait'",
        "from words import WAITS\nanswer in ('', WAITS)",
        "match answer:\n case 'it is next': pass",
    ],
)
def test_each_way_of_reading_is_found(code: str) -> None:
    assert list(readers({"words.py": "WAITS = 'it waits for room'", "reader.py": code})) == [("reader.py", "")]


def test_the_sentences_of_0_8_0_are_sent_and_read() -> None:
    assert sentences.IN_QUEUE == "it waits for the committee"
    assert sentences.CANNOT_RESTORE == "Veil cannot restore this backup into the claim"
    assert sentences.NO_SUCH_PLATFORM == "does not exist for linux/"
    assert sentences.missing_object_in('workloads.veil.dev "web" not found') == ("workloads", "web")
    assert sentences.error_class_in("HeadMismatch: a gap") == "HeadMismatch"
    assert sentences.is_of_image("this site has not approved this image")
