"""Tells a file that a kustomization names from a blank answer or a page of errors, which must not replace it. Pure."""

from itertools import pairwise

import yaml

from veil.errors import InvalidInput
from veil.features.gitops.render.ports import FileForm
from veil.model.manifest.parse import DEPTH_MAX, LOADER


def require_form(content: bytes, form: FileForm) -> None:
    """Raises InvalidInput unless the content has that form."""
    if form is FileForm.ANY:
        return
    is_page = content.lstrip(b"\xef\xbb\xbf \t\r\n").startswith(b"<")  # with a colon in it, HTML can be a mapping
    if is_page or (form is FileForm.MANIFESTS and b"kind" not in content) or not _has_collections(content):
        raise InvalidInput(f"it is no {form.value}, or an empty one", hint="check the address")


def _has_collections(content: bytes) -> bool:
    """True if each document is a mapping, a list or blank, and one has an entry."""
    has_entry = False
    depth = 0
    try:
        for event, following in pairwise(yaml.parse(content, LOADER)):
            if isinstance(event, yaml.CollectionStartEvent):
                depth += 1
                has_entry = has_entry or not isinstance(following, yaml.CollectionEndEvent)
            elif isinstance(event, yaml.CollectionEndEvent):
                depth -= 1
            if depth > DEPTH_MAX or (depth == 0 and isinstance(event, yaml.ScalarEvent) and event.value not in ("", "null", "~")):
                return False
    except yaml.YAMLError:
        return False
    return has_entry
