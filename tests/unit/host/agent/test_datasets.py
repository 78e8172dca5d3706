"""An agent holds Instances to the rules of their datasets, before each start and while they run."""

import asyncio
import json
from dataclasses import replace
from typing import Any

import pytest

from tests.doubles.runtime import Behaviour
from tests.unit.host.agent.hospital import DATA, GOOD, OTHER, OWNER, VOLUMES, Hospital
from veil.base.types import ReplicaKey
from veil.errors import ContainerFailed, Forbidden, InvalidInput
from veil.features.kubernetes_member.objects.planning import plan_for_pod
from veil.host.agent.agent import RESYNC_S
from veil.host.agent.logs.kept import KeptLog
from veil.host.agent.plan.spec import DATASET_GRACE_MAX_S
from veil.host.runtime.ports import ExecResult
from veil.host.services.state import SiteLimit
from veil.host.signatures.signers import ImageSigner
from veil.model.wire.needs import MachineNeeds
from veil.model.wire.site_rules import SiteRefusal, SiteRule

pytestmark = pytest.mark.looptime


async def test_an_approved_image_runs_read_only_without_a_way_out_and_on_record(hospital: Hospital, host: Any) -> None:
    await hospital.run(restartPolicy="Never")
    (mount,) = [one for one in host.machine.records[host.id()].spec.mounts if one.destination == "/data"]
    assert mount.read_only
    assert [one.reach for one in host.isolation.attached] == [SiteLimit()]
    (start,) = hospital.events("start")
    assert (start.dataset, start.who, start.workload, start.digest) == ("heart", OWNER, "shop/w1", GOOD)
    host.machine.finish(host.id(), 3)
    assert "exit code 3" in await hospital.ending()
    assert [one.run for one in hospital.events("end")] == [start.run]


def rows_at(*places: str) -> dict[str, Any]:
    return {"volumeMounts": [DATA | {"mountPath": place} for place in places]}


def mounted(name: str, path: str, **more: str) -> dict[str, Any]:
    return {"volumeMounts": [DATA, {"name": name, "mountPath": path, **more}]}


@pytest.mark.parametrize(
    ("permission", "container", "template"),
    [
        ("command", {"command": ["sh"]}, {}),
        ("command", {"workingDir": "/tmp"}, {}),
        ("args", {"args": ["--all-rows"]}, {}),
        ("env", {"env": [{"name": "LD_PRELOAD", "value": "/tmp/x.so"}]}, {}),
        ("probes", {"readinessProbe": {"exec": {"command": ["grep", "x", "/data/rows"]}}}, {}),
        ("probes", {"lifecycle": {"preStop": {"exec": {"command": ["sh"]}}}}, {}),
        ("files", mounted("code", "/tmp/code"), {}),
        ("files", mounted("filled", "/tmp/code"), {}),
        ("files", mounted("packed", "/tmp/code"), {}),
        ("mounts", mounted("scratch", "/etc/limits"), {}),
        ("mounts", mounted("scratch", "/data/women"), {}),
        ("mounts", mounted("data", "/tmp/one", subPath="patient-7"), {}),
        ("mounts", mounted("data", "/tmp/results"), {}),
        ("mounts", rows_at("/data/results"), {}),
        ("mounts", {"volumeMounts": [DATA | {"subPath": "patient-7"}]}, {}),
        ("volumes", mounted("kept", "/tmp/out"), {}),
        ("user", {}, {"securityContext": {"runAsUser": 0}}),
        ("dns", {}, {"hostAliases": [{"ip": "192.0.2.1", "hostnames": ["collector"]}]}),
        ("command", {}, {"initContainers": [{"name": "first", "image": "app:1", "command": ["sh"]}]}),
    ],
)
async def test_each_change_of_the_image_is_refused_until_it_is_allowed_by_name(
    hospital: Hospital, host: Any, permission: str, container: dict[str, Any], template: dict[str, Any]
) -> None:
    host.want(hospital.study(container, **template))
    message = await hospital.refusal()
    assert f"the template's {permission} (" in message
    assert message.endswith("ask office@example.org")
    assert host.status().reason == "DatasetRefused"
    assert not host.count("start")
    await hospital.rules(allow=[permission])
    await host.until(lambda: host.count("start"), 60)


@pytest.mark.parametrize(
    ("container", "template", "words"),
    [
        ({"image": "other:1"}, {}, "has not approved this image"),
        ({"image": "unseen:1"}, {}, "has not approved this image"),
        ({}, {"initContainers": [{"name": "side", "image": "other:1", "restartPolicy": "Always"}]}, "(container side)"),
        ({}, {"hostNetwork": True}, "cannot have hostNetwork"),
        ({"ports": [{"containerPort": 80, "hostPort": 8080}]}, {}, "cannot have hostPort"),
    ],
)
async def test_what_no_permission_opens(
    hospital: Hospital, host: Any, container: dict[str, Any], template: dict[str, Any], words: str
) -> None:
    await hospital.rules(allow=["command", "args", "env", "incoming", "volumes"])
    host.want(hospital.study(container, **template))
    assert words in await hospital.refusal()
    assert not host.count("start")


async def test_an_approved_request_holds_for_exactly_that_program(hospital: Hospital, host: Any) -> None:
    def counting(code: str) -> dict[str, Any]:
        return {"command": ["sh", "-c", "count $(YEAR)"], "env": [{"name": "YEAR", "value": code}]}

    await hospital.rules(images=[], variables=["YEAR"])
    await hospital.approve(counting("2026"))
    assert hospital.events("start")[0].command == "sh -c 'count 2026'"
    assert not hospital.files.waiting.of("heart")

    host.want(hospital.study(counting("2026; cat /data/rows")))
    assert "the template's command" in await hospital.refusal()


@pytest.mark.parametrize(("place", "other"), [("/data", "/tmp/results"), ("/data/patients", "/data")])
async def test_a_stored_approval_without_a_place_holds_at_that_of_the_rules_alone(
    hospital: Hospital, host: Any, place: str, other: str
) -> None:
    program = {"image": "app:1", "digests": [GOOD], "changes": {"args": ["count"]}}
    stored = [{"dataset": "heart", "program": program, "owner": "", "by": "ada", "at_s": 1.0}]
    (hospital.files.folder / "approvals.json").write_text(json.dumps(stored))
    await hospital.rules(images=[], **({} if place == "/data" else {"mountPath": place}))
    await hospital.run({"args": ["count"]} | rows_at(place))
    assert f"Programs get it at: {place}." in hospital.events("set-rules")[-1].detail
    host.want(hospital.study({"args": ["count"]} | rows_at(other)))
    assert "mounts" in await hospital.refusal()


async def test_an_approved_place_is_on_record_and_opens_no_second_one(hospital: Hospital, host: Any) -> None:
    await hospital.approve(rows_at("/tmp/input"))
    assert ['"at": "/tmp/input"' in hospital.events(event)[0].detail for event in ("approve", "start")] == [True, True]
    host.want(hospital.study(rows_at("/tmp/input", "/data")))
    assert "the template's mounts" in await hospital.refusal()


async def test_an_approval_outlasts_that_the_rules_name_its_place(hospital: Hospital, host: Any) -> None:
    await hospital.approve(rows_at("/input"))
    await hospital.rules(images=[], mountPath="/input")
    host.machine.finish(host.id(), 1)
    await host.until(lambda: len(hospital.events("start")) == 2, 60)
    assert "mounts" not in hospital.events("start")[1].detail


@pytest.mark.parametrize(("place", "runs"), [("/lungs", True), ("/data/lungs", False)])
async def test_two_datasets_need_no_approval_at_their_places_unless_one_hides_rows(
    hospital: Hospital, host: Any, place: str, runs: bool
) -> None:
    heart = json.loads(hospital.files.rules.read_text())["datasets"]["heart"]
    hospital.files.rules.write_text(json.dumps({"datasets": {"heart": heart, "lungs": heart | {"mountPath": place}}}))
    await hospital.sync()
    host.want(hospital.study(mounted("lungs", place), volumes=[*VOLUMES, {"name": "lungs", "dataset": {"name": "lungs"}}]))
    await host.until(lambda: host.running() or host.status().reason == "DatasetRefused", 60)
    assert bool(host.running()) == runs


async def test_a_free_variable_changes_no_approved_variable(hospital: Hospital, host: Any) -> None:
    def asking(year: str) -> dict[str, Any]:
        return {"env": [{"name": "YEAR", "value": year}, {"name": "QUERY", "value": "count where year = $(YEAR)"}]}

    await hospital.rules(variables=["YEAR"])
    await hospital.approve(asking("2026"))
    host.want(hospital.study(asking("2026; list")))
    assert "the template's env" in await hospital.refusal()


async def test_the_groups_that_a_container_really_gets_are_judged(hospital: Hospital, host: Any) -> None:
    await hospital.approve({}, securityContext={"fsGroup": 1000})
    host.want(hospital.study({"securityContext": {"fsGroup": 1000}}, securityContext={"fsGroup": 7}))
    assert "the template's user" in await hospital.refusal()


async def test_a_probes_grace_period_does_not_outlast_a_withdrawal(hospital: Hospital, host: Any) -> None:
    host.machine.behaviours[("stays",)] = Behaviour(on_sigterm=None)
    host.machine.execs[("check",)] = ExecResult(exit_code=1, output=b"")
    probe = {"exec": {"command": ["check"]}, "failureThreshold": 1, "terminationGracePeriodSeconds": 3000}
    await hospital.rules(allow=["probes", "command"])
    await hospital.run({"command": ["stays"], "livenessProbe": probe})
    await host.until(lambda: host.count("stop"), 60)
    await hospital.rules(images=[])
    await host.until(lambda: not host.running(), 2 * DATASET_GRACE_MAX_S)


async def test_the_start_of_another_container_hides_no_withdrawal(
    hospital: Hospital, host: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    await hospital.rules(allow=["exec"])
    await hospital.run(containers=[{"name": name, "image": "app:1", "volumeMounts": [DATA]} for name in ("main", "other")])
    await host.until(lambda: len(host.running()) == 2, 60)
    admit = host.datasets.admit

    async def admit_after_a_withdrawal(*arguments: Any) -> None:
        await hospital.rules(allow=[])
        await admit(*arguments)

    monkeypatch.setattr(host.datasets, "admit", admit_after_a_withdrawal)
    host.machine.finish(host.id(container="other"), 1)
    await host.until(lambda: any("permission for exec" in one.detail for one in hospital.events("end")), 60)
    assert host.count("stop", host.id())


@pytest.mark.parametrize(
    "narrower", [{"images": []}, {"owners": []}, {"connectTo": []}, {"allow": []}, {"path": "/srv/other"}, {"typo": True}]
)
async def test_a_withdrawn_rule_stops_what_runs_under_it(hospital: Hospital, host: Any, narrower: dict[str, Any]) -> None:
    wide = {"connectTo": ["shop/collector", "elsewhere/sink"], "allow": ["exec"]}
    await hospital.rules(**wide)
    await hospital.run(restartPolicy="Never")
    assert [one.reach for one in host.isolation.attached] == [SiteLimit(("collector",))]
    await hospital.rules(**wide | narrower)
    assert (await hospital.ending()).startswith("The node stopped it: ")
    assert not host.running()


async def test_the_image_that_a_container_was_made_from_counts_and_not_its_tag(hospital: Hospital, host: Any) -> None:
    await hospital.run()
    host.machine.images["app:1"] = OTHER
    await hospital.rules(images=[OTHER])
    assert "has not approved this image" in await hospital.refusal()
    assert host.count("start") == 1


async def test_wider_rules_and_a_restart_of_the_node_stop_nothing(hospital: Hospital, host: Any) -> None:
    await hospital.run()
    await hospital.rules(connectTo=["shop/collector"], allow=["incoming"])
    await host.until(lambda: [one.reach for one in host.isolation.attached] == [SiteLimit(("collector",), True)])
    await hospital.restart()
    host.want(hospital.study())
    await asyncio.sleep(RESYNC_S + 1)
    assert (host.count("start"), host.count("stop")) == (1, 0)
    host.want()
    assert "deleted" in await hospital.ending()


async def test_a_signed_image_runs_until_its_signer_is_withdrawn(
    hospital: Hospital, host: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("veil.host.datasets.rules_file.read_signer", lambda path: ImageSigner(name=path.stem, key=path.stem))
    await hospital.rules(images=[], signers=["board.pub"])
    host.want(hospital.study())
    assert "no signature of board" in await hospital.refusal()
    needs = MachineNeeds(datasets=("heart",), images=(f"app@{GOOD}",))
    for problem, rule in (("cosign is missing", SiteRule.DATASET_UNAVAILABLE), ("", SiteRule.IMAGE_NOT_SIGNED)):
        hospital.signatures.problem = problem
        assert hospital.admission.refuses(host.key().object_id, needs) == SiteRefusal(rule, image=0, dataset=0)
    hospital.signatures.signed.add(GOOD)
    assert hospital.admission.refuses(host.key().object_id, needs) is None
    await host.until(host.running, 60)
    assert "Signed by board" in hospital.events("start")[0].detail
    await hospital.rules(images=[], signers=["board.pub"], contact="another@example.org")
    await asyncio.sleep(5)
    assert not host.count("stop")
    hospital.signatures.signed.clear()
    await hospital.rules(images=[], signers=["other.pub"])
    assert "withdrawn its approval" in await hospital.ending()


async def test_nothing_starts_that_cannot_be_recorded(hospital: Hospital, host: Any) -> None:
    record = hospital.files.folder / "record.jsonl"
    record.unlink()
    record.mkdir()
    host.want(hospital.study())
    await host.until(lambda: host.status().reason == "ContainerError", 60)
    assert not host.count("start")


async def test_the_operators_own_instance_gets_no_network_without_a_firewall(hospital: Hospital, host: Any) -> None:
    host.isolation.problem = ContainerFailed("no nft", hint="install it")
    host.want(replace(hospital.study(), own=True))
    await host.until(lambda: host.status().reason == "NetworkUnavailable", 60)
    assert not host.bridge.attached


async def test_sessions_are_closed_until_they_are_allowed(hospital: Hospital, host: Any) -> None:
    await hospital.run()
    sessions = host.agent.sessions
    for opening in (hospital.logs(), sessions.open_exec(host.key(), "", ["cat"], tty=False), sessions.open_port(host.key(), 80)):
        with pytest.raises(Forbidden, match="does not let you"):
            await opening
    await hospital.rules(allow=["logs"])
    await hospital.logs()
    await hospital.logs()
    assert [one.who for one in hospital.events("connect")] == [OWNER]


async def test_logs_stay_closed_while_the_node_does_not_know_the_template(hospital: Hospital) -> None:
    await hospital.run()
    await hospital.restart()
    with pytest.raises(Forbidden):
        await hospital.logs()


async def test_the_kept_log_of_a_finished_task_stays_under_its_dataset_s_rules(hospital: Hospital, host: Any) -> None:
    await hospital.run()
    host.agent.kept_logs.keep(host.key(), KeptLog(("main",), ("heart",)))
    host.want()
    await host.until(lambda: not host.agent.statuses(), 60)
    with pytest.raises(Forbidden):
        await hospital.logs()
    await hospital.rules(allow=["logs"])
    assert await hospital.logs() == []


async def test_a_pod_never_gets_an_empty_folder_for_a_dataset(hospital: Hospital) -> None:
    with pytest.raises(InvalidInput, match="dataset"):
        plan_for_pod(hospital.study(), "member")


async def test_what_the_node_answers_before_it_accepts(hospital: Hospital, host: Any) -> None:
    def answer(*images: str, **more: Any) -> SiteRefusal | None:
        return hospital.admission.refuses(host.key().object_id, MachineNeeds(**{"datasets": ("heart",), **more}, images=images))

    assert answer(f"app@{GOOD}") is None
    assert answer(f"app@{OTHER}", datasets=()) is None
    assert answer(f"app@{GOOD}", f"app@{OTHER}") == SiteRefusal(SiteRule.IMAGE_NOT_APPROVED, image=1, dataset=0)
    assert answer(f"app@{GOOD}", shared=("hostPID",)) == SiteRefusal(SiteRule.DATASET_MISUSED, dataset=0)
    assert answer(f"app@{GOOD}", datasets=("heart", "lung")) == SiteRefusal(SiteRule.DATASET_UNAVAILABLE, dataset=1)
    assert answer("app:1") == SiteRefusal(SiteRule.RULES_PENDING, image=0, dataset=0)
    await host.until(lambda: answer("app:1") is None)
    assert [one.program.digest for one in hospital.files.waiting.of("heart")] == [OTHER]
    hospital.obstacle = "no firewall"
    assert answer(f"app@{GOOD}") == SiteRefusal(SiteRule.DATASET_UNAVAILABLE, dataset=0)
    await hospital.rules(owners=[])
    assert answer(f"app@{GOOD}") == SiteRefusal(SiteRule.OWNER_NOT_APPROVED, dataset=0)


async def test_an_ephemeral_container_needs_exec_and_an_approved_image(hospital: Hospital, host: Any) -> None:
    await hospital.run()
    with pytest.raises(Forbidden, match="its site does not let you"):
        await host.agent.sessions.add_ephemeral(host.key(), {"name": "debug", "image": "app:1"})
    await hospital.rules(allow=["exec"])
    for name, image in (("refused", "other:1"), ("debug", "app:1")):
        await host.agent.sessions.add_ephemeral(host.key(), {"name": name, "image": image})
    await asyncio.sleep(2)
    assert host.running() == {host.id(), host.id(container="debug")}
    assert host.agent.containers(host.key())[1].last_end.reason == "DatasetRefused"
    assert [entry.container for entry in hospital.events("start")] == ["main", "debug"]
    await hospital.rules()
    await host.until(lambda: host.id(container="debug") not in host.running())


async def test_a_database_is_open_while_its_rule_stands_and_is_on_record(hospital: Hospital, host: Any) -> None:
    await hospital.rules(connectTo=["10.0.0.5:5432"])
    await hospital.run(restartPolicy="Never")
    assert [one.reach for one in host.isolation.attached] == [SiteLimit(databases=(("10.0.0.5", 5432),))]
    assert "may connect to: 10.0.0.5:5432." in hospital.events("set-rules")[-1].detail
    await hospital.rules(connectTo=["10.0.0.5:5433"])
    assert "withdrawn its permission for connections to 10.0.0.5:5432" in await hospital.ending()


async def test_two_keys_with_one_text_never_share_files(hospital: Hospital, host: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ReplicaKey, "text", property(lambda key: "v0123456789abcdef-g1-r0"))
    study = hospital.study()
    rival = replace(host.instance(2), spec={"containers": [{"name": "rival", "image": "other:1"}]})
    host.want(study)
    host.want(rival, study)
    await host.until(host.running, 60)
    await asyncio.sleep(2 * RESYNC_S)
    assert (list(host.running()), host.count("start")) == ([host.id()], 1)


@pytest.mark.parametrize("allowed", [[], ["logs"]])
async def test_a_start_error_is_shown_only_to_a_reader_of_the_log(hospital: Hospital, host: Any, allowed: list[str]) -> None:
    await hospital.rules(allow=allowed)
    host.machine.fail_next("start", ContainerFailed("open /tmp/Zq7marker: not a directory"))
    host.want(hospital.study(restartPolicy="Never"))
    await host.until(lambda: host.status().phase == "Failed", 60)
    assert ("Zq7marker" in repr(host.agent.details(host.key()))) == bool(allowed)
