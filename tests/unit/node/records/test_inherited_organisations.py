"""A Namespace's list takes organisations' names, a new Namespace inherits the list of the first, and none opens by accident."""

import json
from collections.abc import AsyncIterator
from dataclasses import replace

import pytest

from tests.unit.node.records.home import YOU, Home, a_home
from tests.unit.secrecy.objects.world import World, introduce, namespace
from veil.api.kubernetes.as_written import LAST_APPLIED
from veil.api.targets import Options, parse_target
from veil.api.verbs.verbs import Verbs
from veil.base.types import Address, Obj, SystemClock, SystemRandom
from veil.client.requests import APPLY, MERGE
from veil.cluster.channel.remarks import remarks_heard
from veil.errors import ManifestInvalid
from veil.model.manifest.values.organisations import as_texts
from veil.model.store.organisations import organisations_of_namespace
from veil.model.store.rows import OrganisationRow
from veil.model.wire.objects import namespace_id
from veil.node.roles.organisation import OwnOrganisation
from veil.secrecy.access.access import Access

pytestmark = pytest.mark.looptime

CLINIC = Address("0x" + "11" * 20)
LAB = Address("0x70997970C51812dc3A010C7d01b50e0d17dc79C8")
PATH = "/api/v1/namespaces"


class Member:
    """Writes Namespaces through the API of the node ``number``."""

    def __init__(self, world: World, number: int) -> None:
        node = world.nodes[number]
        self.home = Home(world, node)
        self.own = OwnOrganisation(node.projection, Access(node.projection), node.identity.peer_id, node.chain.operator)
        self.verbs = Verbs(
            node.store, node.writer, SystemClock(), SystemRandom(), (), known_organisations=self.own.known_organisations
        )

    async def write(self, how: str, name: str, spec: Obj | None = None, **metadata: object) -> list[str]:
        """Returns the warnings."""
        await self.home.pass_time(2)
        body = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, **metadata}}
        body |= {} if spec is None else {"spec": spec}
        target = parse_target(f"{PATH}/{name}")
        options = Options(manager="veil")
        with remarks_heard() as heard:
            if how == "create":
                await self.verbs.create(YOU, parse_target(PATH), body, options)
            elif how == "update":
                await self.verbs.update(YOU, target, body, options)
            else:
                await self.verbs.patch(YOU, target, how, body, options)
        await self.home.read()
        return heard

    def listed(self, name: str) -> list[str]:
        """Returns the list that the committee obeys."""
        return as_texts(organisations_of_namespace(self.home.node.projection, namespace_id(name)))


def name_organisations(world: World, own_name: str = "clinic") -> None:
    rows = [
        OrganisationRow(id=CLINIC, name=own_name, key=CLINIC, seat=world.first.identity.peer_id, joined=1),
        OrganisationRow(id=LAB, name="lab", key=LAB, seat=world.nodes[2].identity.peer_id, joined=2),
    ]
    for node in world.nodes:
        with node.projection.batch() as writer:
            for row in rows:
                writer.put_organisation_record(row)


@pytest.fixture
async def world() -> AsyncIterator[World]:
    """Clinic has two machines and the namespace `default`, and lab has the third machine."""
    world = World(operators={2: LAB}, hides_names=True)
    await world.start()
    name_organisations(world)
    yield world
    await world.close()


@pytest.fixture
async def clinic(world: World) -> Member:
    """Has answered with its own name."""
    clinic = Member(world, 0)
    await clinic.write("create", "clinic", {"organisations": ["clinic"]})
    return clinic


@pytest.mark.parametrize("how", [MERGE, APPLY, "update"])
async def test_one_write_changes_the_list_by_names(clinic: Member, how: str) -> None:
    assert clinic.listed("clinic") == [CLINIC]
    assert await clinic.write(how, "clinic", {"organisations": ["lab", CLINIC, "clinic"]}) == []
    assert clinic.listed("clinic") == [LAB, CLINIC]
    assert await clinic.write(how, "clinic", {"organisations": ["all"]}) == []
    assert clinic.listed("clinic") == []


@pytest.mark.parametrize(
    ("listed", "message"),
    [
        (["lob"], "there is no organisation 'lob'"),
        (["all", "lab"], "cannot stand beside"),
        (["0x12"], "or an Ethereum address"),
        (["lab", 7], "organisations"),
        ([], "organisations"),
        ("all", "organisations"),
    ],
)
async def test_a_wrong_list_changes_nothing(clinic: Member, listed: object, message: str) -> None:
    with pytest.raises(ManifestInvalid, match=message):
        await clinic.write(MERGE, "clinic", {"organisations": listed})
    assert clinic.listed("clinic") == [CLINIC]


@pytest.mark.parametrize("machine", [0, 1])
@pytest.mark.parametrize(
    ("spec", "listed"), [(None, [CLINIC]), ({"organisations": ["lab"]}, [LAB]), ({"organisations": ["all"]}, [])]
)
async def test_a_new_namespace_inherits_on_each_machine_unless_it_has_a_list(
    world: World, clinic: Member, machine: int, spec: Obj | None, listed: list[str]
) -> None:
    assert await Member(world, machine).write(APPLY, "project", spec) == []
    assert clinic.listed("project") == listed


async def test_an_existing_namespace_inherits_nothing(clinic: Member) -> None:
    await clinic.write(APPLY, "default", labels={"team": "a"})
    assert clinic.listed("default") == []


@pytest.mark.parametrize("name", ["clinic", "project"])
@pytest.mark.parametrize("how", [APPLY, "update"])
async def test_a_manifest_without_a_list_leaves_it(clinic: Member, name: str, how: str) -> None:
    await clinic.write(APPLY, "project")
    await clinic.write(how, name, {}, labels={"team": "a"})
    await clinic.write(how, name)
    assert clinic.listed(name) == [CLINIC]


async def test_removing_the_list_opens_the_namespace_with_a_warning(clinic: Member) -> None:
    (warning,) = await clinic.write(MERGE, "clinic", {"organisations": None})
    assert "every organisation may run the workloads of clinic" in warning
    assert clinic.listed("clinic") == []


async def test_an_older_cluster_behaves_as_before_and_says_so() -> None:
    async with a_home((0, 9, 0)) as home:
        await introduce(home.node, "clinic")
        name_organisations(home.world)
        clinic = Member(home.world, 0)
        await clinic.write("create", "clinic", {"organisations": ["clinic"]})
        (warning,) = await clinic.write(APPLY, "project")
        assert "--least-version 0.10.0" in warning
        await clinic.write("update", "clinic")
        assert clinic.listed("project") == clinic.listed("clinic") == []


async def test_a_partner_does_not_decide_by_taking_the_name(world: World) -> None:
    clinic = Member(world, 0)
    await clinic.write(MERGE, "default", {"organisations": ["clinic"]})
    await Member(world, 2).write("create", "clinic", {"organisations": ["lab"]})
    await clinic.write("create", "project")
    assert clinic.listed("project") == [CLINIC]


async def test_the_answer_outlives_a_new_name(world: World) -> None:
    lab = Member(world, 2)
    await lab.write("create", "lab", {"organisations": ["lab"]})
    await lab.write("create", "alpha", {"organisations": ["all"]})
    (_, row) = world.nodes[2].projection.organisations()
    with world.nodes[2].projection.batch() as writer:
        writer.put_organisation_record(replace(row, name="institute"))
    await lab.write("create", "project")
    assert lab.listed("project") == [LAB]


async def test_an_organisation_without_a_name_inherits_nothing(world: World) -> None:
    name_organisations(world, "")
    unnamed = Member(world, 0)
    await unnamed.write(MERGE, "default", {"organisations": [CLINIC]})
    await unnamed.write("create", "project")
    assert unnamed.listed("project") == []


async def test_a_namespace_that_kubectl_applied_with_names_can_be_read(clinic: Member) -> None:
    manifest = namespace() | {"metadata": {"name": "clinic"}, "spec": {"organisations": ["lab"]}}
    await clinic.write(MERGE, "clinic", {"organisations": ["lab"]}, annotations={LAST_APPLIED: json.dumps(manifest)})
    shown = clinic.verbs.read(YOU, parse_target(f"/apis/{manifest['apiVersion']}/namespaces/clinic"))
    assert shown["spec"]["organisations"] == [LAB]
