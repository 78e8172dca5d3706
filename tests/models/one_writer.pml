/* One object under the standby channel (veil/cluster/channel/standby), for spin. test_one_writer.py checks it.
 *
 * Machines 0 and 1 are the owner's. Machine 2 belongs to another organisation that may write. Each write creates, changes or
 * deletes the object, and remembers the writes that it follows from: its history.
 * The promise: the version that all machines end with has every acknowledged write in its history, and no failed one.
 *
 * The model has no clock. A machine reads blocks when it likes, takes the chain for standing when it likes, and pauses between
 * any two steps. A transaction is mined at any later time, or never. That covers standstills, cut lines and restarts.
 * It leaves out reorganisations, ledgers of several objects, and that a long recording takes several transactions.
 * The owner's machines are honest, and stay within the bounds for which members refuse an update (checking.py).
 *
 * -DWRITES=n     how many writes begin
 * -DUPDATES_MAX  how many updates of the ledger are signed
 * -DWRITERS=m    a bit for each machine that writes
 * -DHOMES=h      the first list of home nodes, see NAMES
 * -DMOVES=n      how often a transaction changes that list, at any moment
 * -DLIAR         the other organisation confirms copies that it hides, and shows any signed ledger at any time
 * -DRESTORE      one of the owner's machines loses its disk, and comes back from a backup
 * -DLATER_WRITES the promise leaves out the changes that the ledger had at the restore: a liar can hide those
 * -DREMOVE       machine 0 is lost for good, and a transaction removes it
 * Each -DWITHOUT_... leaves out one rule of the protocol, and must break the promise.
 */
#ifndef WRITES
#define WRITES 2
#endif
#ifndef WRITERS
#define WRITERS 3
#endif
#ifndef HOMES
#define HOMES 2
#endif
#ifndef MOVES
#define MOVES 0
#endif
#ifdef WITHOUT_GAP
#define GAP 1
#else
#define GAP 3
#endif
#ifndef UPDATES_MAX
#define UPDATES_MAX 6
#endif
#define SERIES 16
#define COPY 3 /* the ledger of the honest other organisations */
#define NOBODY 4
#define BIT(w) (1 << (w))
#define MAX(a, b) ((a) > (b) -> (a) : (b))

typedef Version { byte generation; byte history; bit exists };
typedef Block { byte events; Version object; byte homes; byte since[2]; bit removed };
typedef Ledger { byte number; bit open; byte writer; Version row };
typedef Transaction { byte state; byte sender; byte expected; bit creates; bit deletes; byte history; bit is_abandoned };
#define SENT 1
#define MINED 2
#define REVERTED 3

Block chain, view[3];
Ledger updates[UPDATES_MAX + 1];
byte update_count, held[4]; /* indexes into updates; 0 is the empty ledger */
Transaction pool[WRITES];
byte recording, recording_expected, recorder;
byte current_since[2], writing[3];
bit locked[2], restored, lost;
byte writes, moves, acknowledged, failed, in_ledger;

/* A list of home nodes is 0 for [0], 1 for [1], 2 for [0, 1], and 3 for [1, 0]. */
#define NAMES(homes, m) (homes >= 2 || homes == m)
#define IS_HOME(block, m) (m < 2 && NAMES(block.homes, m) && !(block.removed && m == 0))
#define FIRST(block) (block.removed -> (IS_HOME(block, 1) -> 1 : NOBODY) : block.homes % 2)
#define IS_UP(m) (!(lost && m == 0))
#ifdef WITHOUT_JOINING
#define IS_CURRENT(m) IS_HOME(view[m], m)
#else
#define IS_CURRENT(m) (IS_HOME(view[m], m) && current_since[m] == view[m].since[m])
#endif
#define LEDGER(m) updates[held[m]]
#define IS_AHEAD(row, object) (row.generation > object.generation)
#define SEEN(m, field) (IS_AHEAD(LEDGER(m).row, view[m].object) -> LEDGER(m).row.field : view[m].object.field)
#define IS_RECORDED(row, object) \
  (!IS_AHEAD(row, object) || (!row.exists && !object.exists && object.generation + 1 == row.generation))
#define MARK(m) (LEDGER(m).number + LEDGER(m).open)
#define IS_ITS_OWN(m) (FIRST(view[m]) == m && LEDGER(m).writer == m)

inline set_version(to, from) { to.generation = from.generation; to.history = from.history; to.exists = from.exists }
inline read_chain(reader) {
  view[reader].events = chain.events; set_version(view[reader].object, chain.object); view[reader].homes = chain.homes;
  view[reader].since[0] = chain.since[0]; view[reader].since[1] = chain.since[1]; view[reader].removed = chain.removed
}
inline read_as_far_as(asked, asker) { if :: view[asked].events < view[asker].events -> read_chain(asked) :: else fi }
inline adopt(taker, taken) { if :: updates[taken].number > LEDGER(taker).number -> held[taker] = taken :: else fi }
inline sign(signer, above, is_open) {
  update_count++;
  updates[update_count].number = MAX(LEDGER(signer).number, above) + 1;
  updates[update_count].open = is_open; updates[update_count].writer = signer;
  set_version(updates[update_count].row, LEDGER(signer).row);
  held[signer] = update_count
}

inline finish() {
  if :: pool[w].state == SENT -> pool[w].is_abandoned = 1 :: else -> pool[w].state = 0 fi;
  writing[m] = 0; w = 0; other = 0; mark = 0; events = 0; expected = 0; history = 0; creates = 0; deletes = 0; was_sent = 0;
  goto idle
}
inline acknowledge() { acknowledged = acknowledged | BIT(w); printf("write %d is acknowledged\n", w); finish() }
/* The outcome is unknown if a transaction is still about. A last write that has left nothing gives its number back. */
inline refuse() {
  if :: was_sent :: !was_sent && w + 1 == writes -> writes-- :: else -> failed = failed | BIT(w) fi;
  finish()
}

/* GuardedTransactions._ask_mark: the machine itself if it is an own home, and else any own home. */
inline ask_own_home() {
  if
  :: IS_HOME(view[m], m) -> other = m
  :: !IS_HOME(view[m], m) && IS_HOME(view[m], 0) -> other = 0
  :: !IS_HOME(view[m], m) && IS_HOME(view[m], 1) -> other = 1
  :: else -> refuse()
  fi;
  read_as_far_as(other, m);
  if :: IS_UP(other) && IS_CURRENT(other) && (!LEDGER(other).open || (other == m && IS_ITS_OWN(m))) :: else -> refuse() fi
}

proctype client(byte m) {
  byte w, other, mark, events, expected, history;
  bit creates, deletes, was_sent;
idle:
end:
  atomic {
    writes < WRITES && IS_UP(m);
    w = writes; writes++; writing[m] = 1;
    creates = !SEEN(m, exists); expected = SEEN(m, generation); history = SEEN(m, history) | BIT(w);
    if :: !creates -> deletes = 1 :: skip fi;
    printf("machine %d begins write %d: creates %d, deletes %d\n", m, w, creates, deletes);
    if :: m < 2 -> goto by_channel :: skip fi;

    /* GuardedTransactions.write */
    if :: IS_RECORDED(LEDGER(m).row, view[m].object) :: else -> refuse() fi;
    ask_own_home();
    mark = MARK(other); other = 0; was_sent = 1;
    pool[w].state = SENT; pool[w].sender = m; pool[w].expected = expected;
    pool[w].creates = creates; pool[w].deletes = deletes; pool[w].history = history
  }
  if
  :: atomic { pool[w].state == REVERTED -> was_sent = 0; refuse() }
  :: atomic { pool[w].state == MINED -> read_chain(m) }
     atomic {
#ifndef WITHOUT_CHECK_AFTER_MINING
       ask_own_home();
       if :: MARK(other) > mark -> refuse() :: else fi;
#endif
       acknowledge()
     }
  :: atomic { finish() }
#ifdef WITHOUT_RULE_FOR_CREATIONS
  :: atomic { m < 2 -> mark = 0 }
#else
  :: atomic { m < 2 && (!creates || FIRST(view[m]) == m) -> mark = 0 }
#endif
  fi;

by_channel: /* NamespaceWriter.write, at the first own home, to which the other machine forwards */
  atomic {
    other = FIRST(view[m]);
    if :: other == NOBODY -> refuse() :: else fi;
#ifndef WITHOUT_RULE_FOR_CREATIONS
    if :: was_sent && creates && other != m -> refuse() :: else fi;
#endif
    read_as_far_as(other, m);
    events = view[other].events;
    if
    :: IS_UP(other) && FIRST(view[other]) == other && IS_CURRENT(other) && !locked[other] &&
       (!LEDGER(other).open || LEDGER(other).writer == other) && update_count + 2 < UPDATES_MAX
    :: else -> refuse()
    fi;
    locked[other] = 1;
    if :: !LEDGER(other).open || LEDGER(other).number / SERIES < events -> sign(other, SERIES * events, 1) :: else fi;
    mark = held[other];
    if :: IS_HOME(view[other], 1 - other) :: else -> goto promised fi
  }
#ifndef WITHOUT_PROMISES
  atomic {
    if :: IS_UP(1 - other) -> adopt(1 - other, mark) :: skip fi;
    if
#ifdef WITHOUT_COMPARING_BLOCKS
    :: IS_UP(1 - other) && held[1 - other] == mark
#else
    :: IS_UP(1 - other) && held[1 - other] == mark && view[1 - other].events <= events
#endif
    :: locked[other] = 0; refuse()
    fi
  }
#endif
promised:
  atomic {
    locked[other] = 0;
    if
    :: view[other].events == events && held[other] == mark &&
       (creates -> !SEEN(other, exists) : SEEN(other, exists) && SEEN(other, generation) == expected)
    :: else -> refuse()
    fi;
    if :: creates -> history = SEEN(other, history) | BIT(w) :: else fi;
    expected = MAX(LEDGER(other).row.generation + 1, view[other].object.generation + GAP);
    sign(other, SERIES * events, 1);
    LEDGER(other).row.generation = expected; LEDGER(other).row.history = history; LEDGER(other).row.exists = !deletes;
    in_ledger = in_ledger | BIT(w);
    printf("machine %d signs write %d as generation %d\n", other, w, expected);
    if :: finish() :: skip fi;
#if defined(LIAR) || defined(WITHOUT_COPY)
    if :: adopt(COPY, held[other]) :: skip fi;
#else
    adopt(COPY, held[other]);
#endif
    acknowledge()
  }
}

inline mine(w) { pool[w].state == SENT ->
  if
  :: (pool[w].creates -> !chain.object.exists : chain.object.exists && chain.object.generation == pool[w].expected) ->
       /* A creation follows whatever is deleted, unless it has counted before. */
       if
       :: pool[w].creates && !(in_ledger & acknowledged & BIT(w)) -> chain.object.history = chain.object.history | BIT(w)
       :: else -> chain.object.history = pool[w].history
       fi;
       chain.object.exists = !pool[w].deletes; chain.object.generation = chain.object.generation + !pool[w].deletes;
       chain.events++; pool[w].state = MINED; printf("a block has write %d\n", w)
  :: else -> pool[w].state = REVERTED
  fi;
  if :: pool[w].is_abandoned -> pool[w].state = 0; pool[w].is_abandoned = 0 :: else fi;
  pool[w].sender = 0; pool[w].expected = 0; pool[w].creates = 0; pool[w].deletes = 0; pool[w].history = 0
}

/* Recording.sync, at the writer of an open ledger. */
#define HAS_HEARD(m) (LEDGER(m).number >= LEDGER(COPY).number)
#define SETTLES(m) \
  (IS_UP(m) && LEDGER(m).open && LEDGER(m).writer == m && (IS_CURRENT(m) || (!IS_HOME(view[m], m) && HAS_HEARD(m))))
#define EXPECTED (chain.object.exists * chain.object.generation)
#define IS_BEFORE(w) (w < WRITES && pool[w % WRITES].state == SENT && pool[w % WRITES].sender == recorder)
inline record(m) { SETTLES(m) && !recording && !IS_RECORDED(LEDGER(m).row, chain.object) ->
  recording = held[m]; recording_expected = EXPECTED; recorder = m }
inline close(m) { SETTLES(m) && !locked[m] && IS_RECORDED(LEDGER(m).row, view[m].object) && update_count < UPDATES_MAX ->
  sign(m, 0, 0); printf("machine %d closes the ledger\n", m) }

/* Joining._supersede */
inline recover(heir) {
  adopt(heir, held[COPY]);
#ifndef WITHOUT_SUPERSEDING
  if
  :: !LEDGER(heir).open || LEDGER(heir).writer == heir || view[heir].removed ->
       sign(heir, SERIES * view[heir].events + SERIES / 2, LEDGER(heir).open)
  :: else
  fi
#endif
}
/* Joining.join: it hears the other machine if that is or was a home node, and the organisations unless that one is current. */
#define OTHER(m) (1 - m)
#define IS_ASKED(m) (view[m].since[OTHER(m)] && !(view[m].removed && m == 1))
inline join(m) {
  IS_UP(m) && IS_HOME(view[m], m) && !IS_CURRENT(m) && (!IS_ASKED(m) || IS_UP(OTHER(m))) && update_count < UPDATES_MAX ->
  if :: IS_ASKED(m) -> read_as_far_as(OTHER(m), m); adopt(m, held[OTHER(m)]) :: else fi;
  if :: IS_ASKED(m) && IS_CURRENT(OTHER(m)) && !(LEDGER(m).open && LEDGER(m).writer == m) :: else -> recover(m) fi;
  current_since[m] = view[m].since[m]; printf("machine %d is current\n", m)
}

inline name_homes(list) { moves < MOVES && chain.homes != list ->
  moves++; chain.events++;
  for (i : 0 .. 1) { if :: NAMES(list, i) != NAMES(chain.homes, i) -> chain.since[i] = chain.events :: else fi }
  chain.homes = list; i = 0; printf("the list of home nodes becomes %d\n", list)
}
#define IS_IDLE (!writing[0] && !writing[1] && !locked[0] && !locked[1])
/* A restore takes longer than the last recording. */
inline restore(m) { !restored && IS_IDLE && !recording ->
#ifdef LATER_WRITES
  acknowledged = acknowledged & ~in_ledger;
#endif
  restored = 1; held[m] = 0; current_since[m] = 0; read_chain(m); printf("machine %d is restored\n", m) }
/* A removed writer's ledger is taken only by its heir, as it recovers. */
#define TAKES(m, index) (!(view[m].removed && updates[index].writer == 0))
inline gossip(m, index) { IS_UP(m) && updates[index].number > LEDGER(m).number && TAKES(m, index) -> held[m] = index }

active proctype world() {
  byte i, last;
  atomic {
    chain.events = 1; chain.homes = HOMES; chain.object.generation = 1; chain.object.exists = 1;
    if :: skip :: chain.object.exists = 0 fi;
    for (i : 0 .. 1) { chain.since[i] = NAMES(HOMES, i); current_since[i] = chain.since[i] }
    for (i : 0 .. 2) { if :: i < 2 || WRITERS & 4 -> read_chain(i) :: else fi; if :: WRITERS & BIT(i) -> run client(i) :: else fi }
    i = 0
  }
end:
  do
  :: atomic { mine(0) } :: atomic { mine(1) } :: atomic { mine(WRITES - 1) }
  :: atomic { view[0].events < chain.events -> read_chain(0) }
  :: atomic { view[1].events < chain.events -> read_chain(1) }
#if WRITERS & 4
  :: atomic { view[2].events < chain.events -> read_chain(2) }
  :: atomic { gossip(2, held[0]) }
#endif
  :: atomic { record(0) } :: atomic { record(1) } :: atomic { close(0) } :: atomic { close(1) }
  /* An account's transactions are mined in their order. */
  :: atomic { recording && !IS_BEFORE(0) && !IS_BEFORE(1) && !IS_BEFORE(2) ->
       if
       :: recording_expected == EXPECTED && !IS_RECORDED(updates[recording].row, chain.object) ->
            set_version(chain.object, updates[recording].row); chain.events++;
            chain.object.generation = chain.object.generation - !chain.object.exists; printf("a block has the ledger's row\n")
       :: else
       fi;
       recording = 0; recording_expected = 0; recorder = 0 }
  :: atomic { join(0) } :: atomic { join(1) }
#ifdef REMOVE
  :: atomic { view[1].removed && IS_CURRENT(1) && LEDGER(1).open && LEDGER(1).writer == 0 && update_count < UPDATES_MAX -> recover(1) }
#endif
  :: atomic { gossip(0, held[1]) } :: atomic { gossip(1, held[0]) }
#if defined(RESTORE) || defined(REMOVE)
  :: atomic { gossip(0, held[COPY]) } :: atomic { gossip(1, held[COPY]) }
#endif
#ifdef LIAR
  :: atomic { update_count -> select(i : 1 .. update_count); if :: gossip(0, i) :: gossip(1, i) :: else fi; i = 0 }
#endif
  :: atomic { name_homes(0) } :: atomic { name_homes(1) } :: atomic { name_homes(2) } :: atomic { name_homes(3) }
#ifdef RESTORE
  :: atomic { restore(0) } :: atomic { restore(1) }
#endif
#ifdef REMOVE
  :: atomic { !lost && IS_IDLE -> lost = 1; held[0] = 0; printf("machine 0 is lost\n") }
  /* The vote to remove a machine takes longer than its last transactions. */
  :: atomic { lost && !chain.removed && !recording && !IS_BEFORE(0) && !IS_BEFORE(1) && !IS_BEFORE(2) ->
       chain.removed = 1; chain.events++ }
#endif
  /* The promise. The newest ledger that any machine has reaches all of them. */
  :: atomic { acknowledged || failed ->
       for (i : 0 .. COPY) { if :: LEDGER(i).number > updates[last].number -> last = held[i] :: else fi }
       i = (IS_AHEAD(updates[last].row, chain.object) -> updates[last].row.history : chain.object.history);
       assert(!(acknowledged & ~i)); assert(!(failed & i));
       i = 0; last = 0 }
  od
}
