"""All dealers make the same material of the same keys, and its budget counts their noise and their known answer."""

import numpy as np
import pytest
from msgspec import structs

from veil.errors import ConfigInvalid
from veil.secrecy.fhe import frames
from veil.secrecy.fhe.circuits.spec import CircuitSpec
from veil.secrecy.fhe.decryption.flooding import flooding_bits, max_decryptions
from veil.secrecy.fhe.encoding import Encoding, default_encoding
from veil.secrecy.fhe.encryption import publickey, vectors
from veil.secrecy.fhe.joint.epoch import decryptions_of, material_of_keys
from veil.secrecy.fhe.joint.parts import JointKeys
from veil.secrecy.fhe.keys.ceremony_plan import make_plan
from veil.secrecy.fhe.material import EpochMaterial

SPECS = (CircuitSpec("default", "choose", 4), CircuitSpec("default", "top", 16, 2))
PADS = structs.replace(default_encoding(), telemetry="pads", demands="pads")


def some_keys() -> JointKeys:
    public = publickey.generate(np.arange(vectors.DIMENSION) % 2, 2.0**-48.3, 7)
    return JointKeys(public_key=public.to_bytes(), evaluation_keys=b"", boxes=())


def material(keys: JointKeys, encoding: Encoding = PADS, dealers: int = 3) -> EpochMaterial:
    return material_of_keys(make_plan(7, 5, 3, SPECS, "flooded"), encoding, keys, dealers)


@pytest.mark.parametrize("encoding", [PADS, default_encoding()], ids=["pads", "rows"])
def test_the_same_keys_give_the_same_bytes(encoding: Encoding) -> None:
    keys = some_keys()
    assert material(keys, encoding).to_bytes() == material(keys, encoding).to_bytes()


def test_each_vector_of_the_known_input_has_a_mask_of_its_own() -> None:
    masks = set()
    for keys in (some_keys(), some_keys()):
        name = publickey.PublicKey.from_bytes(keys.public_key).name
        masks |= {vectors.open_telemetry(vector, name)[0].tobytes() for vector in frames.unpack(material(keys).known_input)}
    assert len(masks) == 2 * (1 + SPECS[0].candidates)


def test_the_budget_is_that_of_so_many_dealers_and_of_the_largest_result() -> None:
    made = material(some_keys(), dealers=5)
    assert made.max_decryptions == max_decryptions("flooded", 5, 3, 17, 5) < max_decryptions("flooded", 5, 3, 17)
    assert made.flooding_bits == flooding_bits("flooded", 5, 3, 5) < flooding_bits("flooded", 5, 3)


def test_a_plan_whose_budget_the_dealers_use_up_is_refused() -> None:
    plan = make_plan(1, 20, 13, (CircuitSpec("default", "top", 64, 2),), "plain")
    with pytest.raises(ConfigInvalid, match="with 5 dealers and 13 of 20 members"):
        decryptions_of(plan, 5)
