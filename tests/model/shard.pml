/* The terms and the members of one shard (membership/shard/shard_group.h), for spin.
 *
 * Any node may ask for a term at any time, and any node may promise it or follow it. So the model
 * doesn't rely on failure detection, on the election for slots, or on time. A leader knows only what
 * it was told, however old that is. Messages are not queued: a step reads the sender's present state,
 * and other steps may come between any two.
 *
 * One write stands for all. The property: once a majority has acknowledged it in some term, no
 * leader of a higher term admits requests without it, whichever of the two comes first. A leader that
 * only half of the members follow can acknowledge nothing. So what it has admitted ends with its disk.
 *
 * Votes compare logs, and a follower discards what its leader lacks.
 *
 * NODES  nodes              TERMS    terms in all         LOSSES  disks that are lost
 * FIRST  first members,     CHANGES  changes of the       BUG     a deliberate bug; 0 is none
 *        as a bit set                members, in all
 */
#define NONE 255
#define SELF _pid
#define BIT(n) (1 << (n))
#define COUNT(s) (((s) & 1) + ((s) >> 1 & 1) + ((s) >> 2 & 1) + ((s) >> 3 & 1))
#define MOST(s, of) ((of) == 0 || 2 * COUNT((s) & (of)) > COUNT(of))
/* Exactly half is enough only for a node that is one of the set. */
#define HALF(s, of, n) \
  (2 * COUNT((s) & (of)) + (((of) >> (n) & 1) || (of) == 0 || BUG == 8 -> 1 : 0) > COUNT(of))
#define MAJORITY(s, n) (MOST(s, members[n]) && (BUG == 4 || MOST(s, former[n])))
#define MEETS(s, n) (HALF(s, members[n], n) && (BUG == 4 || HALF(s, former[n], n)))
#define STAMP(n) (config_term[n] * 16 + version[n])
#define MAY_CHANGE(n) (changes < CHANGES || former[n] != 0) /* else some facts needn't be kept */
#define MARK(n) (2 * log_term[n] + has[n])
#define ADMITS(n) (leads[n] && MEETS(following[n], n))

/* What a node stores. A config's term 0 with no members is no config. */
byte promised[NODES], config_term[NODES], version[NODES], former[NODES];
byte members[NODES] = FIRST;
bool has[NODES], recovering[NODES];
byte log_term[NODES]; /* that of the last lineage whose start its log has reached */

/* A candidate or a leader. The sets are of nodes, and hold the node itself. */
byte term[NODES];
bool leads[NODES];
byte votes[NODES];      /* have promised the term */
byte following[NODES];  /* acknowledge in the term */
byte holding[NODES];    /* have acknowledged the write in the term */
byte stored[NODES];     /* have stored the present config in the term */
byte vouched[NODES];    /* have kept to the term, without a campaign, since a disk was lost */
bool inherited[NODES];  /* the write was in the log when the present config took effect */
bool began_with[NODES]; /* the write was in the log when the leader's lineage began */

hidden byte each;
byte used_terms, changes, losses;
bool written;
byte committed_in = NONE; /* the lowest term in which a majority has acknowledged the write */
byte lacked_in[NODES];    /* the highest term in which this leader has admitted without it */
byte lacked_by_majority;  /* the highest of those in which a majority has followed */

inline resign(n) {
  term[n] = 0; leads[n] = false; inherited[n] = false; began_with[n] = false;
  votes[n] = 0; following[n] = 0; holding[n] = 0; stored[n] = 0; vouched[n] = 0
}

inline adopt(to, from) {
  if
  :: STAMP(from) > STAMP(to) || (members[to] == 0 && members[from] != 0) ->
     config_term[to] = config_term[from]; version[to] = version[from];
     members[to] = members[from]; former[to] = former[from];
     if
     :: term[to] != 0 && config_term[to] >= term[to] -> resign(to)
     :: else
     fi
  :: else
  fi
}

inline install(n, new_members, old_members) {
  former[n] = old_members; members[n] = new_members; version[n]++;
  stored[n] = BIT(n); inherited[n] = has[n] && MAY_CHANGE(n)
}

/* What every leader would do now. */
inline observe() {
  for (each : 0 .. NODES - 1) {
    if
    :: ADMITS(each) && !has[each] -> lacked_in[each] = term[each]
    :: ADMITS(each) && has[each] && MAJORITY(holding[each] | BIT(each), each) &&
       term[each] < committed_in -> committed_in = term[each]
    :: else
    fi;
    if
    :: leads[each] && lacked_in[each] == term[each] && MAJORITY(following[each], each) &&
       term[each] > lacked_by_majority -> lacked_by_majority = term[each]
    :: else
    fi
  }
  for (each : 0 .. NODES - 1) { assert(lacked_in[each] <= committed_in) }
  assert(lacked_by_majority <= committed_in)
}

inline win() {
  leads[SELF] = true; promised[SELF] = term[SELF];
  votes[SELF] = 0; following[SELF] = BIT(SELF); stored[SELF] = BIT(SELF);
  inherited[SELF] = has[SELF] && MAY_CHANGE(SELF);
  log_term[SELF] = term[SELF]; began_with[SELF] = has[SELF];
  config_term[SELF] = term[SELF]; version[SELF] = 0
}

/* A call to node v, and its answer. */
inline call(v) {
  adopt(v, SELF);
  if
  :: term[SELF] > promised[v] -> promised[v] = term[SELF]; resign(v)
  :: else
  fi;
  if
  :: BUG != 3 -> adopt(SELF, v)
  :: else
  fi;
  if
  :: term[SELF] == 0 || promised[v] != term[SELF] || recovering[v]
  :: else ->
     if
     :: leads[SELF] && losses > 0 && (term[v] == 0 || BUG == 10) ->
        vouched[SELF] = vouched[SELF] | BIT(v)
     :: else
     fi;
     if
     :: !leads[SELF] && (MARK(v) <= MARK(SELF) || BUG == 11) ->
        votes[SELF] = votes[SELF] | BIT(v)
     :: leads[SELF] && STAMP(v) == STAMP(SELF) && MAY_CHANGE(SELF) ->
        stored[SELF] = stored[SELF] | BIT(v)
     :: else
     fi
  fi
}

/* Node v discards its tail, follows and acknowledges. It may not have got the whole log yet. */
inline serve(v, whole_log) {
  resign(v);
  has[v] = has[SELF] && (has[v] || began_with[SELF]);
  log_term[v] = (BUG == 12 && began_with[SELF] -> log_term[v] : term[SELF]);
  has[v] = has[v] || (whole_log && has[SELF]);
  if
  :: (promised[v] == term[SELF] || BUG == 2) && !recovering[v] ->
     following[SELF] = following[SELF] | BIT(v);
     holding[SELF] = holding[SELF] | (has[v] -> BIT(v) : 0)
  :: else
  fi
}

inline lose_disk() {
  losses++; resign(SELF); lacked_in[SELF] = 0;
  promised[SELF] = 0; config_term[SELF] = 0; version[SELF] = 0; members[SELF] = 0; former[SELF] = 0;
  for (each : 0 .. NODES - 1) { vouched[each] = 0 }
  has[SELF] = false; log_term[SELF] = 0; recovering[SELF] = BUG != 7
}

#define STORED (BUG == 5 -> 15 : stored[SELF])
#define HOLDING (BUG == 6 || !inherited[SELF] -> following[SELF] : holding[SELF] | BIT(SELF))
#define IS_COMMITTED (ADMITS(SELF) && MAJORITY(STORED & HOLDING, SELF))
/* Whoever has a promise that v has forgotten is among these nodes, or has one of theirs too. */
#define VOUCHERS(v) ((vouched[SELF] | BIT(SELF)) & ~BIT(v))
#define IS_VOUCHED_FOR(v) \
  (MAJORITY(VOUCHERS(v), SELF) || ((members[SELF] | former[SELF]) & ~VOUCHERS(v) & ~BIT(v)) == 0 || \
   (BUG == 9 && MEETS(VOUCHERS(v), SELF)))
#define IS_OTHER(v) (v < NODES && v != SELF)
#define MAY_SERVE(v) (IS_OTHER(v) && leads[SELF] && log_term[v % NODES] <= term[SELF])

#define STEP(guard, effect) :: d_step { guard -> effect; observe() }
/* No two nodes ask for the same term. The first members are alike and have the lowest numbers, so
 * they take their first terms in the order of their numbers. */
#define ASK(t) \
  STEP(t <= TERMS && !(used_terms & BIT(t)) && t > promised[SELF] && t > config_term[SELF] && \
       members[SELF] != 0 && !recovering[SELF] && (!(FIRST & BIT(SELF)) || SELF < t), \
       used_terms = used_terms | BIT(t); resign(SELF); term[SELF] = t; votes[SELF] = BIT(SELF))
#define DEAL_WITH(v) \
  STEP(IS_OTHER(v) && term[SELF] != 0, call(v % NODES)) \
  STEP(MAY_SERVE(v), serve(v % NODES, true)) \
  STEP(MAY_SERVE(v) && has[SELF], serve(v % NODES, false)) \
  STEP(MAY_SERVE(v) && recovering[v % NODES] && promised[v % NODES] == term[SELF] && \
       MEETS(following[SELF] & ~BIT(v), SELF) && IS_VOUCHED_FOR(v), \
       has[v % NODES] = has[SELF]; log_term[v % NODES] = log_term[SELF]; recovering[v % NODES] = false)
#define CHANGE_TO(s) \
  STEP(s < BIT(NODES) && (s & BIT(SELF)) && s != members[SELF] && former[SELF] == 0 && \
       changes < CHANGES && IS_COMMITTED, changes++; install(SELF, s, members[SELF]))

active [NODES] proctype node() {
  do
  ASK(1) ASK(2) ASK(3) ASK(4)
  STEP(term[SELF] != 0 && !leads[SELF] && MEETS(votes[SELF], SELF), win())
  DEAL_WITH(0) DEAL_WITH(1) DEAL_WITH(2) DEAL_WITH(3)
  STEP(ADMITS(SELF) && !written, written = true; has[SELF] = true)
  CHANGE_TO(1) CHANGE_TO(2) CHANGE_TO(3) CHANGE_TO(4) CHANGE_TO(5) CHANGE_TO(6) CHANGE_TO(7)
  CHANGE_TO(8) CHANGE_TO(9) CHANGE_TO(10) CHANGE_TO(11) CHANGE_TO(12) CHANGE_TO(13) CHANGE_TO(14)
  CHANGE_TO(15)
  STEP(former[SELF] != 0 && IS_COMMITTED, install(SELF, members[SELF], 0))
  STEP(losses < LOSSES, lose_disk())
  od
}
