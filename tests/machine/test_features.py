"""Features whose programs the node starts itself, or that read the machine, work with the rights that the unit leaves it."""

import json

from tests.machine.disk import GUEST
from tests.machine.member import COPIES, EXPORT, MOUNTED, REPOSITORIES, Member, soon
from tests.machine.programs import (
    STAY,
    cgroup_of,
    claim,
    container,
    counters,
    deployment,
    fetched,
    manifest,
    pid_of,
    pods,
    ready,
    running,
    service,
)


def test_a_busy_container_is_throttled_and_its_autoscaler_adds_another(member: Member) -> None:
    target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "busy"}
    autoscaler = manifest("autoscaling/v2", "HorizontalPodAutoscaler", "busy", spec={"scaleTargetRef": target, "maxReplicas": 2})
    with running(member.operator, autoscaler, deployment(container("busy", "trap exit TERM; while :; do :; done", cpu="100m"))):
        soon(lambda: len(ready(member.operator, "busy")) == 2, "two replicas run")
        assert counters(member.guest, f"{cgroup_of(member.guest, 'busy')}/cpu.stat")["nr_throttled"] > 0


def test_a_claim_is_backed_up_and_restored(member: Member) -> None:
    operator, kept = member.operator, claim("kept")
    kept["metadata"]["annotations"] = {"veil.dev/backup": "daily"}
    secret = manifest("v1", "Secret", "veil-backup", stringData={"RESTIC_REPOSITORY": COPIES, "RESTIC_PASSWORD": "k" * 64})
    with running(operator, secret, kept, deployment(container("kept"), volume={"persistentVolumeClaim": {"claimName": "kept"}})):
        operator.shell("kept", "echo right > /data/row; chown 33 /data/row; chmod 640 /data/row")
        operator.veil("backup", "now", "pvc/kept")
        operator.shell("kept", "echo wrong > /data/row")
        operator.veil("restore", "pvc/kept", "--yes")
        pid = soon(lambda: pid_of(member.guest, "kept"), "it runs again")
        seen = member.guest.run(f"nsenter --all --target {pid} /bin/sh -c 'cat /data/row; stat -c %u:%a /data/row'")
        assert seen.split() == ["right", "33:640"]


def test_a_site_from_a_followed_repository_answers_at_port_80(member: Member) -> None:
    path = {"path": "/", "pathType": "Prefix", "backend": {"service": {"name": "shop", "port": {"number": 80}}}}
    site = [
        deployment(container("shop", f"echo open > /tmp/door; httpd -p 8080 -h /tmp; {STAY}")),
        service("shop"),
        manifest("networking.k8s.io/v1", "Ingress", "shop", spec={"rules": [{"host": "shop.test", "http": {"paths": [path]}}]}),
    ]
    member.guest.write(f"{REPOSITORIES}/shop/site.yaml", "\n---\n".join(map(json.dumps, site)))
    member.guest.run(f"cd {REPOSITORIES}/shop; git init -b main; git add .; git -c user.name=a -c user.email=a@b commit -m Open")
    spec = {"url": f"file://{REPOSITORIES}/shop", "ref": {"branch": "main"}, "deletionPolicy": "Delete"}
    member.operator.apply(manifest("veil.dev/v1alpha1", "GitSource", "shop", spec=spec))
    assert soon(lambda: fetched(80, "door", "shop.test"), "the site answers") == "open\n"
    member.operator.veil("delete", "gitsource", "shop")


def test_a_pod_waits_for_its_nfs_volume_and_then_writes_to_the_server(member: Member) -> None:
    guest, operator = member.guest, member.operator
    films = container("films", f"echo seen > /data/film; {STAY}")
    operator.apply(deployment(films, volume={"nfs": {"server": GUEST, "path": EXPORT}}))
    soon(lambda: [pod["status"].get("reason") for pod in pods(operator, "films")] == ["VolumeUnavailable"], "it waits")
    guest.run(f"""
        chmod 777 {EXPORT}; systemctl start nfs-server; exportfs -o rw {GUEST}:{EXPORT}
        mount -t nfs -o soft,timeo=50,retrans=3 {GUEST}:{EXPORT} {MOUNTED}
    """)
    assert soon(lambda: guest.attempt(f"cat {EXPORT}/film").stdout, "it writes") == "seen\n"
    operator.veil("delete", "deployment", "films")
    soon(lambda: not pid_of(guest, "films") and guest.succeeds(f"umount {MOUNTED}"), "the volume is free")
