"""Reads votes with the lists of images that a node has."""

from pathlib import Path

from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.organisations.vote_words import VoteReader
from veil.cluster.mesh.blobs import BlobStore
from veil.model.store.readers import ProjectionReader


def vote_reader(chain: RegistryChain, projection: ProjectionReader, directory: Path) -> VoteReader:
    """Returns the reader of the node in ``directory``. It opens the blobs late, because that creates their folder."""
    return VoteReader(chain, projection, lambda digest: BlobStore(directory / "blobs").read(digest))
