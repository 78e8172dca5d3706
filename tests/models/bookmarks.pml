/* A node's bookmarks (veil/node/rollback), for spin. test_bookmarks.py checks it.
 *
 * Keeper 0 is honest. Keeper 1 returns any bookmark that the node has signed. Requests and answers can be lost, and the node can
 * crash at each step. Its disk can return to one snapshot, again and again. The reset that follows an alarm is left out.
 *
 * 1. The node raises no alarm unless it was rolled back.
 * 2. If the honest keeper has stored a bookmark that the restored disk lacks, its first answer raises the alarm.
 */

#define NUMBER_MAX 4

#ifdef WITHOUT_OWN_NUMBERS
#define COUNTER(k) 0
#else
#define COUNTER(k) k
#endif

byte disk[2], snapshot[2];
byte signed_for[2];  /* the highest number that the node has signed for each keeper */
byte held;           /* by the honest keeper */
bool has_snapshot, was_rolled_back, is_behind;

/* Leaves the keeper's number in `answer`, or jumps to `idle` if a message is lost or the node crashes. */
inline exchange(k, number) {
    if :: number > signed_for[k] -> signed_for[k] = number :: else fi;
    if :: goto idle :: skip fi;
    if
    :: k == 0 ->
#ifdef WITHOUT_KEEPING_THE_LATEST
        answer = held; held = number
#else
        if :: number > held -> held = number :: else fi;
        answer = held
#endif
    :: k == 1 ->
        if
        :: answer = 0
        :: answer = signed_for[1]
#ifdef WITHOUT_NAMING_THE_KEEPER
        :: answer = signed_for[0]
#endif
        fi
    fi;
    if :: goto idle :: skip fi
}

active proctype node() {
    byte k, number, answer;
idle:
    do
    :: !has_snapshot -> has_snapshot = true; snapshot[0] = disk[0]; snapshot[1] = disk[1]
    :: has_snapshot ->
        disk[0] = snapshot[0]; disk[1] = snapshot[1];
        was_rolled_back = true;
        is_behind = held > disk[0]
    :: if :: k = 0 :: k = 1 fi;
        number = disk[COUNTER(k)];
        if :: number < NUMBER_MAX :: else -> goto idle fi;
#ifdef WITHOUT_ASKING_FIRST
        number++; disk[COUNTER(k)] = number;
#endif
        exchange(k, number);
        if
        :: answer > number -> assert(was_rolled_back); break
        :: else -> assert(!(k == 0 && is_behind))
        fi;
        number++;
#ifndef WITHOUT_WRITING_FIRST
        disk[COUNTER(k)] = number;
#endif
        exchange(k, number);
        disk[COUNTER(k)] = number
    od
}
