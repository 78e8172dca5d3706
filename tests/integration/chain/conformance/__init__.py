"""What every Chain must do: run against the real registry on anvil and against the fake.

A bench gives clients of one fresh registry: ``client(i)`` is account i, account 0 is the administrator.
"""

from collections.abc import Awaitable, Callable
from typing import Any

from tests.integration.chain.conformance import consent, following, leaving, members, money, objects, rights

CASES: list[Callable[[Any], Awaitable[None]]] = [
    objects.object_lifecycle,
    objects.generation_conflicts,
    objects.generations_in_order,
    objects.many_at_once,
    objects.the_same_object_twice_at_once,
    objects.namespaces_belong_to_their_creator,
    objects.policy_and_epochs,
    objects.kinds_with_their_own_functions,
    objects.labels_images_and_epoch_parts,
    members.membership,
    members.append_fence,
    members.leaves_are_verified,
    members.down_marks,
    members.turns_in_the_log,
    members.another_operator,
    consent.a_node_is_offered_and_accepted,
    consent.an_offer_of_a_node_ends,
    consent.a_node_in_another_name_awaits_its_operator,
    consent.a_squatter_is_replaced_in_one_step,
    consent.a_namespace_is_offered_and_accepted,
    consent.a_role_accepts_a_namespace_by_a_holder,
    consent.accounts_count_for_the_organisation_they_came_from,
    consent.an_organisation_has_one_turn,
    money.stakes_and_payments,
    money.disputes,
    money.an_append_is_disputed_as_a_whole,
    money.what_a_stake_waits_for,
    money.whom_nobody_can_accuse,
    money.junk_keeps_no_proof_out,
    money.a_note_does_not_pass_for_an_append,
    leaving.a_guardian_holds_no_leaver,
    leaving.an_administrator_pauses_everything,
    leaving.disputes_hold_a_leaver_for_one_resolve_period,
    leaving.harder_terms_wait,
    rights.rights_owners_and_limits,
    rights.a_pause,
    rights.a_guardian_pauses_once,
    rights.a_namespace_is_not_lost,
    rights.roles_and_pauses_are_in_the_head_chain,
    following.follow_and_finality,
    following.resume_from_cursor,
    following.reorg_while_following,
    following.reorg_while_away,
    following.a_cursor_of_another_history,
]
"""Each takes a :class:`tests.integration.chain.conformance.setting.Bench`."""
