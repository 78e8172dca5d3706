"""What every Chain must do: run against the real registry on anvil and against the fake.

A bench gives clients of one fresh registry: ``client(i)`` is account i, account 0 is the administrator.
"""

from collections.abc import Awaitable, Callable
from typing import Any

from tests.integration.chain.conformance import following, members, money, objects, rights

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
    money.stakes_and_payments,
    money.disputes,
    money.an_append_is_disputed_as_a_whole,
    money.what_a_stake_waits_for,
    money.whom_nobody_can_accuse,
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
