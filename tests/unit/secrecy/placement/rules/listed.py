"""Gives the workload at the simulator's table a list of organisations."""

from dataclasses import replace

from msgspec import structs

from veil.model.wire.codec import encode
from veil.model.wire.objects import KINDS, Envelope, object_id, read_envelope
from veil.secrecy.placement.rules.eligibility import find_workload


def account(number):
    return "0x" + f"A{number}" * 20


def name(table, *, workload=(), namespace=()):
    """Node n is operated by account n. The workload and its namespace name the accounts of these numbers."""
    table.view.node_rows[:] = [replace(row, operator=account(number)) for number, row in enumerate(table.view.node_rows)]
    own, default = (tuple(bytes.fromhex(account(number)[2:]) for number in numbers) for numbers in (workload, namespace))
    row, space = table.view.object(KINDS["Workload"], table.workload.id), table.workload.namespace
    envelope = Envelope(kind="Namespace", namespace="", name=space, uid=bytes(16), organisations=default)
    table.view.add(
        replace(row, envelope=encode(structs.replace(read_envelope(row.envelope), organisations=own))),
        replace(row, kind=KINDS["Namespace"], object_id=object_id(space, ""), envelope=encode(envelope)),
    )
    return find_workload(table.view, table.workload.id).envelope
