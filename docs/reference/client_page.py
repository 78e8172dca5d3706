"""Makes the page of `veil.client` from its signatures and docstrings."""

import ast
import inspect
import re
from collections.abc import Iterator
from pathlib import Path

import veil.client
from docs.reference.markdown import MADE, prose
from veil.client import requests

Definition = ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef

RESULTS = {
    "blocking_verb": "Obj",
    "async_verb": "Obj",
    "blocking_stream": "Iterator[bytes]",
    "async_stream": "AsyncIterator[bytes]",
}

INTRODUCTION = f"""# The Python client

`veil.client` drives a node's API from Python, and is [kept compatible](compatibility.md). {MADE}

```python
from veil.client import kubeconfig
from veil.client.blocking import BlockingClient
from veil.client.kinds import WORKLOADS

with BlockingClient(kubeconfig.load()) as client:
    for workload in client.list(WORKLOADS, client.config.namespace)["items"]:
        print(workload["metadata"]["name"])
```

`ApiClient` of `veil.client.api` has the verbs for asyncio. Objects are dictionaries, as `veil get -o json` prints them.
`veil.client.kinds` has a constant for each kind, and `find("deployment")` looks one up. All errors are subclasses of
`veil.errors.VeilError`, with a `message` and a `hint`."""


def page() -> str:
    parts = [INTRODUCTION]
    for source in sorted(Path(veil.client.__file__).parent.glob("[a-z]*.py")):
        module = ast.parse(source.read_text())
        parts += [f"## veil.client.{source.stem}", _docstring(module)]
        for definition in _public(module):
            parts += [f"### {definition.name}", *_described(definition)]
    return "\n\n".join(filter(None, parts)) + "\n"


def _public(parent: ast.Module | ast.ClassDef) -> list[Definition]:
    return [node for node in parent.body if isinstance(node, Definition) and not re.match(r"_(?!_init__)", node.name)]


def _described(definition: Definition) -> Iterator[str]:
    if not isinstance(definition, ast.ClassDef):
        yield from (f"`{_signature(definition)}`", _docstring(definition))
        return
    yield _docstring(definition)
    members = [f"- `{ast.unparse(node)}`" for node in definition.body if isinstance(node, ast.AnnAssign)]
    for method in (*_verbs(definition), *_public(definition)):
        if not isinstance(method, ast.ClassDef):
            members.append(f"- `{_signature(method)}` {' '.join(_docstring(method).split())}".rstrip())
    yield "\n".join(members)


def _verbs(client: ast.ClassDef) -> Iterator[Definition]:
    """Yields the method that each line such as ``get = async_verb(requests.get)`` makes."""
    for line in client.body:
        if verb := re.fullmatch(r"(\w+) = (\w+)\(requests\.(\w+)\)", ast.unparse(line)):
            name, maker, request = verb.groups()
            source = inspect.getsource(getattr(requests, request)).replace("-> Call:", f"-> {RESULTS[maker]}:")
            source = source.replace(f"def {request}(", f"{'async ' * maker.startswith('async')}def {name}(")
            yield from _public(ast.parse(source))


def _signature(function: ast.FunctionDef | ast.AsyncFunctionDef) -> str:
    returns = f" -> {ast.unparse(function.returns)}" if function.returns else ""
    if "property" in map(ast.unparse, function.decorator_list):
        return f"{function.name}{returns}"
    parameters = re.sub(r"^(self|cls)(, |$)", "", ast.unparse(function.args))
    return f"{'async ' * isinstance(function, ast.AsyncFunctionDef)}{function.name}({parameters}){returns}"


def _docstring(node: ast.Module | Definition) -> str:
    """Returns the docstring with Sphinx's marks as code."""
    return prose(re.sub(r":\w+:(?=`)", "", ast.get_docstring(node) or "").replace("``", "`"))
