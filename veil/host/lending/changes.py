"""Applies what an operator has typed after `veil lend` to the present terms. Pure."""

import re
from collections.abc import Mapping
from math import ceil

from eth_utils.address import to_checksum_address
from msgspec import Struct
from msgspec.structs import replace

from veil.base.types import Figures
from veil.errors import InvalidInput, did_you_mean
from veil.host.lending.hours import read_hours
from veil.host.lending.shares import NO_QUOTA, LendableMachine, read_quota, read_share
from veil.host.lending.terms import DURATION_MAX_S, Terms
from veil.model.kube_rules.duration import UNITS, parse_duration

NO_LIMIT = "unlimited"


class TermsChange(Struct, frozen=True, kw_only=True, forbid_unknown_fields=True, rename="camel"):
    """Holds the texts of the command's options; None leaves a term as it is."""

    share: str | None = None
    to: str | None = None
    data: str | None = None
    quotas: tuple[str, ...] = ()
    hours: str | None = None
    longest_stay: str | None = None
    notice: str | None = None


def changed_terms(terms: Terms, change: TermsChange, machine: LendableMachine, ids: Mapping[str, str]) -> Terms:
    """Returns the new terms. ``ids`` has the other organisations by name. Raises InvalidInput."""
    if change.share is not None:
        terms = replace(terms, share=read_share(change.share, machine, terms.share))
    if change.to is not None:
        terms = replace(terms, borrowers=_organisations(change.to, ids))
    if change.data is not None:
        terms = replace(terms, data_keepers=_organisations(change.data, ids))
    for text in change.quotas:
        terms = replace(terms, quotas=_with_quota(terms.quotas, text, terms.share or machine.size, ids))
    if change.hours is not None:
        terms = replace(terms, hours=read_hours(change.hours))
    if change.longest_stay is not None:
        is_lifted = change.longest_stay in (NO_LIMIT, "none")
        terms = replace(terms, longest_stay_s=0 if is_lifted else _read_seconds("--longest-stay", change.longest_stay))
    if change.notice is not None:
        terms = replace(terms, notice_s=_read_seconds("--notice", change.notice))
    return terms


def _organisations(text: str, ids: Mapping[str, str]) -> frozenset[str] | None:
    if text in ("all", "none"):
        return None if text == "all" else frozenset()
    return frozenset(_id_of(name.strip(), ids) for name in text.split(","))


def _id_of(name: str, ids: Mapping[str, str]) -> str:
    if re.fullmatch(r"0x[0-9a-fA-F]{40}", name):
        return ids.get(account := to_checksum_address(name), account)
    if name not in ids:
        hint = f"{did_you_mean(name, ids)}`veil organisation list` shows the names; your own needs no permission"
        raise InvalidInput(f"there is no other organisation {name!r}", hint=hint)
    return ids[name]


def _with_quota(quotas: Mapping[str, Figures], text: str, share: Figures, ids: Mapping[str, str]) -> dict[str, Figures]:
    name, colon, amounts = text.partition(":")
    if not colon:
        raise InvalidInput(f"--quota: cannot read {text!r}", hint=f"write lab:cpu=2,memory=4Gi, lab:25% or lab:{NO_LIMIT}")
    organisation = _id_of(name, ids)
    new_quotas = dict(quotas)
    present_quota = new_quotas.pop(organisation, NO_QUOTA)
    if amounts != NO_LIMIT:
        new_quotas[organisation] = read_quota(amounts, share, present_quota)
    return new_quotas


def _read_seconds(option: str, text: str) -> int:
    try:
        seconds = parse_duration(text, units=(*UNITS, "d", ""))
    except InvalidInput:
        raise InvalidInput(f"{option}: {text!r} is not a duration", hint="for example 30s, 5m, 12h or 7d") from None
    if not 0 <= seconds <= DURATION_MAX_S:
        raise InvalidInput(f"{option}: {text} is out of range", hint="give at most 366d")
    return ceil(seconds)
