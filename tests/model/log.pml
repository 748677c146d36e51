/* The logs of a shard of three members (server/cluster/shipping/), for spin: shipping, truncation, write-back and
 * snapshots. shard.pml has the changes of the members and the lost disks.
 *
 * Any node may be elected at any time, and may follow any leader, however stale. A majority is a node and one other,
 * so an election is one step. Messages are not queued: a step reads the sender's present state. A leader acts on an
 * acknowledgement however old that is, and a snapshot may be installed long after its leader has gone.
 *
 * A log is a number, with three bits for each commit: the term of its lineage. Each commit is a segment of its own, and
 * a leader's first one begins its lineage. A follower syncs what it appends. A leader ships before it syncs.
 *
 * The properties:
 *   1. No two leaders commit different logs, and a leader has all that was committed in earlier terms.
 *   2. What a member takes for committed is committed. Its readers see no more than that.
 *   3. A member's tables have only what is committed, so a leader's tail never needs a snapshot to be cut.
 * With EARLY, a snapshot needn't wait for its commit, as when the shard needs the replica for its majority. That
 * gives up property 3, and must keep the others.
 *
 * TERMS   terms in all, up to 4          CRASHES   leaders that lose power      EARLY  see above
 * WRITES  commits of clients, in all     INSTALLS  snapshots that are begun     BUG    a deliberate bug; 0 is none
 */
#define NODES 3
#define SELF _pid
#define PREFIX(log, n) ((log) & ((1 << 3 * (n)) - 1))
#define LENGTH(log) (((log) > 0) + ((log) > 7) + ((log) > 63) + ((log) > 511) + ((log) > 4095))
#define LAST_TERM(log) ((log) == 0 -> 0 : (log) >> 3 * (LENGTH(log) - 1))
#define IS_PREFIX(a, b) (PREFIX(b, LENGTH(a)) == (a))
#define MARK(log) (8 * LAST_TERM(log) + LENGTH(log))
#define IS_CHOSEN(n, length) IS_PREFIX(PREFIX(logs[n], length), chosen)

/* What a node stores. The three lengths count commits. */
short logs[NODES];
byte promised[NODES], committed[NODES], written_back[NODES];
bool installing[NODES];
short snapshot[NODES]; /* the log of the records that it is installing */

/* A leader. */
byte term[NODES];   /* 0: the node doesn't lead */
byte synced[NODES]; /* of its own log */
byte acked[NODES];  /* the most that a follower has acknowledged in the term */

byte terms, writes, crashes, installs;
short chosen;              /* the longest log that a leader has committed */
byte needed_from[6];       /* [n]: the lowest term in which n commits were committed; 0: none */
short began_with[TERMS + 1]; /* the log of each term's leader at its election */
hidden byte each, length, common;

inline resign(n) { term[n] = 0; synced[n] = 0; acked[n] = 0 }

inline append_own(n) { logs[n] = logs[n] | term[n] << 3 * LENGTH(logs[n]) }

inline find_common(a, b) {
  common = 0;
  do
  :: common < LENGTH(logs[a]) && PREFIX(logs[a], common + 1) == PREFIX(logs[b], common + 1) -> common++
  :: else -> break
  od
}

inline observe() {
  for (each : 1 .. terms) {
    for (length : 1 .. LENGTH(chosen)) {
      assert(needed_from[length] >= each || IS_PREFIX(PREFIX(chosen, length), began_with[each]))
    }
  }
  for (each : 0 .. NODES - 1) {
    assert(installing[each] || (IS_CHOSEN(each, committed[each]) && (EARLY || IS_CHOSEN(each, written_back[each]))))
  }
  skip /* a loop must not end a d_step */
}

/* A member that installs votes with the log that it had, because it may have acknowledged all of it. */
#define VOTES(v) (MARK(logs[v]) <= MARK(logs[SELF]) || (BUG == 1 && installing[v]))

inline win(v) {
  terms++; resign(SELF); resign(v);
  promised[SELF] = terms; promised[v] = terms; term[SELF] = terms;
  began_with[terms] = logs[SELF]; synced[SELF] = LENGTH(logs[SELF]);
  append_own(SELF)
}

#define OWN_COPY (BUG == 2 -> LENGTH(logs[SELF]) : synced[SELF])
#define POINT (acked[SELF] < OWN_COPY -> acked[SELF] : OWN_COPY)
#define MAY_COMMIT \
  (term[SELF] != 0 && POINT > committed[SELF] && (BUG == 3 || POINT > LENGTH(began_with[term[SELF]])))

inline commit() {
  committed[SELF] = POINT;
  assert(IS_PREFIX(chosen, PREFIX(logs[SELF], POINT)) || IS_CHOSEN(SELF, POINT));
  for (length : 1 .. POINT) {
    if
    :: needed_from[length] == 0 || term[SELF] < needed_from[length] -> needed_from[length] = term[SELF]
    :: else
    fi
  }
  chosen = (POINT > LENGTH(chosen) -> PREFIX(logs[SELF], POINT) : chosen)
}

/* The follower doesn't ask what it has promised: the term of its log is enough to tell a stale leader. */
#define SERVES(v) (term[SELF] != 0 && (LAST_TERM(logs[v]) <= term[SELF] || BUG == 4))
#define FOLLOWS(v) (SERVES(v) && !installing[v] && IS_PREFIX(logs[v], logs[SELF]))

inline truncate(v) {
  find_common(v, SELF);
  /* A stale leader may lack what a later one has committed, but then the follower's log has that later term. */
  assert(EARLY || common >= written_back[v]);
  if
  :: common >= written_back[v] ->
     resign(v); logs[v] = PREFIX(logs[v], common);
     committed[v] = (committed[v] < common -> committed[v] : common)
  :: else
  fi
}

inline acknowledge(v) {
  resign(v);
  if
  :: (promised[v] == term[SELF] || BUG == 5) && LENGTH(logs[v]) > acked[SELF] -> acked[SELF] = LENGTH(logs[v])
  :: else
  fi
}

inline tell_commit_point(v) {
  committed[v] = (committed[SELF] < LENGTH(logs[v]) -> committed[SELF] : LENGTH(logs[v]))
}

/* The leader freezes its records at the end of its log, once that is synced and committed. */
#define MAY_FREEZE (synced[SELF] == LENGTH(logs[SELF]) && (committed[SELF] == synced[SELF] || EARLY || BUG == 6))

/* The offer names the commit point, which the follower keeps for the end of the install. */
inline begin_install(v) {
  installs++; resign(v); installing[v] = true; committed[v] = committed[SELF]; written_back[v] = 0;
  snapshot[v] = (BUG == 7 -> PREFIX(logs[SELF], written_back[SELF]) : logs[SELF])
}

inline finish_install() {
  logs[SELF] = snapshot[SELF]; snapshot[SELF] = 0; installing[SELF] = false;
  written_back[SELF] = LENGTH(logs[SELF]);
  committed[SELF] = (BUG == 10 || committed[SELF] > written_back[SELF] -> written_back[SELF] : committed[SELF])
}

inline lose_power() {
  crashes++; logs[SELF] = PREFIX(logs[SELF], synced[SELF]); resign(SELF);
  committed[SELF] = (committed[SELF] < written_back[SELF] -> committed[SELF] : written_back[SELF])
}

#define STEP(guard, effect) :: d_step { guard -> effect; observe() }
#define OTHER(i) ((SELF + i) % NODES)
/* The nodes are alike, so node 0 takes the first term, with the vote of node 1. */
#define DEAL_WITH(v) \
  STEP(terms < TERMS && !installing[SELF] && VOTES(v) && (terms > 0 || (SELF == 0 && v == 1)), win(v)) \
  STEP(term[SELF] > promised[v], promised[v] = term[SELF]; resign(v)) \
  STEP(SERVES(v) && !installing[v] && !IS_PREFIX(logs[v], logs[SELF]), truncate(v)) \
  STEP(FOLLOWS(v) && logs[v] != logs[SELF], logs[v] = PREFIX(logs[SELF], LENGTH(logs[v]) + 1); acknowledge(v)) \
  STEP(FOLLOWS(v), acknowledge(v)) \
  STEP((FOLLOWS(v) || (BUG == 8 && SERVES(v))) && term[v] == 0 && committed[v] < committed[SELF], \
       tell_commit_point(v)) \
  STEP(SERVES(v) && installs < INSTALLS && MAY_FREEZE, begin_install(v))

active [NODES] proctype node() {
  do
  DEAL_WITH(OTHER(1))
  DEAL_WITH(OTHER(2))
  STEP(term[SELF] != 0 && writes < WRITES, writes++; append_own(SELF))
  STEP(term[SELF] != 0 && synced[SELF] < LENGTH(logs[SELF]), synced[SELF] = LENGTH(logs[SELF]))
  STEP(MAY_COMMIT, commit())
  STEP(!installing[SELF] && written_back[SELF] < (BUG == 9 -> synced[SELF] : committed[SELF]), written_back[SELF]++)
  STEP(installing[SELF], finish_install())
  STEP(term[SELF] != 0 && crashes < CRASHES, lose_power())
  od
}
