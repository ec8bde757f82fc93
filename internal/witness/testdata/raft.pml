/*
 * Two raft nodes and a witness on storage, with membership changes, crashes, forced quorum and the
 * copy of the log from the disk. spin_test.go runs the model; ../DESIGN.md says what it leaves out.
 *
 * Each NO_ macro removes one rule, and must make an assertion fail.
 */

#ifndef TERMS
#define TERMS 3
#endif
#ifndef ENTRIES
#define ENTRIES 3
#endif

/* A set of voters has bit 0 and 1 for the nodes and W for the witness. A configuration has the
 * incoming set in bits 0 to 2. A joint one has the outgoing set in bits 3 to 5. */
#define W 4
#define ALL 7
#define ME (1 << n)
#define OTHER (1 << (1 - n))
#define BITS(s) (((s) & 1) + (((s) >> 1) & 1) + (((s) >> 2) & 1))
#define MAJORITY(set, yes) ((set) == 0 || 2 * BITS((set) & (yes)) > BITS(set))
#define QUORUM(conf, yes) (MAJORITY((conf) & 7, yes) && MAJORITY((conf) >> 3, yes))
#define VOTES(conf, i) ((((conf) | ((conf) >> 3)) >> (i)) & 1)
#define MAX(a, b) ((a) > (b) -> (a) : (b))
#define MIN(a, b) ((a) < (b) -> (a) : (b))

#define FOLLOWER 0
#define CANDIDATE 1
#define LEADER 2

/* Entry 0 is committed from the start. conf[i] is the configuration once entry i is applied. */
typedef Log { byte term[ENTRIES + 1]; byte conf[ENTRIES + 1]; byte last; byte commit };

typedef Node {
	Log log;
	byte synced; /* a leader sends entries before they are on its disk */
	byte term, role, granted, match, witnessMatch;
	bool voted;
	byte asking; /* 0, ASK_VOTE or the index of a tag: written, and the read is still to come */

	/* Its slot in the store, and the log in its area of the disk. */
	byte slotTerm, slotTag;
	Log area
};
#define ASK_VOTE 255

Node node[2];
Log committed;
byte leaderOf[TERMS + 1];
byte forced;   /* the set with the node that has left for a new epoch */
bool replaced; /* the store has been formatted for that epoch */
hidden byte i, k;

#define a node[n]
#define b node[1 - n]
#define TAG(x, index) (x.log.term[index] * 8 + (index))
#define LAST(x) TAG(x, x.log.last)
#define DURABLE(x) TAG(x, x.synced)
#define CONF(x) x.log.conf[x.log.commit]
#define HIGHEST_TAG MAX(node[0].slotTag, node[1].slotTag)
#define REACHED (!forced)
#define ACKS(index) ((a.synced >= index -> ME : 0) | (a.match >= index -> OTHER : 0) | (a.witnessMatch >= index -> W : 0))

inline follow(x) { x.role = FOLLOWER; x.granted = 0; x.match = 0; x.witnessMatch = 0; x.asking = 0 }

inline enter(x, next) {
	if
	:: x.term < next -> x.term = next; x.voted = false; x.synced = x.log.last; follow(x)
	:: else
	fi
}

inline truncate(which, keep) {
	for (i : keep + 1 .. ENTRIES) { which.term[i] = 0; which.conf[i] = 0 }
	which.last = keep; which.commit = MIN(which.commit, keep)
}

inline copy(dst, src, upto) {
	for (i : 0 .. upto) { dst.term[i] = src.term[i]; dst.conf[i] = src.conf[i] }
	truncate(dst, upto);
	dst.commit = MAX(dst.commit, MIN(src.commit, upto))
}

inline append(voters) { a.log.conf[a.log.last + 1] = voters; a.log.last++; a.log.term[a.log.last] = a.term }

inline checkCommitted(x) {
	for (i : 1 .. MIN(x.log.commit, committed.last)) { assert(x.log.term[i] == committed.term[i]) };
	skip /* a d_step cannot end with a loop */
}

inline elect() {
	assert(leaderOf[a.term] == 0); /* one leader per term */
	leaderOf[a.term] = ME;
	/* The leader has each entry that was committed in an earlier term. */
	assert(committed.term[committed.last] > a.term || a.log.term[committed.last] == committed.term[committed.last]);
	assert(!forced); /* the old epoch has ended */
	a.role = LEADER; a.granted = 0; a.asking = 0;
	if
	:: a.log.last < ENTRIES -> k = a.log.conf[a.log.last]; append(k)
	:: else
	fi
}

/* Sends the other node the next entry that it lacks, and the commit index. */
inline replicate() {
	enter(b, a.term); follow(b);
	k = 0;
	do
	:: k < a.log.last && k < b.log.last && a.log.term[k + 1] == b.log.term[k + 1] -> k++
	:: else -> break
	od;
	if
	:: k < a.log.last -> assert(k >= b.log.commit); k++; copy(b.log, a.log, k); b.synced = k
	:: else -> b.log.commit = MAX(b.log.commit, a.log.commit)
	fi;
	a.match = k;
	checkCommitted(b)
}

inline commitTo(index) {
	a.log.commit = index;
	checkCommitted(a);
	if
	:: index > committed.last -> copy(committed, a.log, index)
	:: else
	fi;
	if
	:: !VOTES(CONF(a), n) -> a.synced = a.log.last; follow(a)
	:: else
	fi
}

#ifdef NO_DURABLE_BOUND
#define TAG_INDEX a.log.last
#else
#define TAG_INDEX a.synced
#endif

#ifdef NO_DEMOTION_RULE
#define KEEPS_VOTE true
#else
#define KEEPS_VOTE VOTES(a.log.conf[a.log.last], n)
#endif

#define MAY_COMMIT(index) (a.role == LEADER && index > a.log.commit && a.log.term[index] == a.term && QUORUM(CONF(a), ACKS(index)))
#define MAY_APPEND (a.role == LEADER && a.log.last < ENTRIES)
#define MAY_CHANGE (MAY_APPEND && a.log.term[a.log.commit] == a.term && a.log.conf[a.log.last] == CONF(a))
#define MAY_ASK (a.asking == 0 && !replaced && VOTES(CONF(a), 2))

proctype Replica(byte n) {
end:
	do
	/* Elections. */
	:: d_step { a.role != LEADER && !(forced & ME) && a.term < TERMS && VOTES(CONF(a), n) ->
		k = a.term + 1; enter(a, k); a.role = CANDIDATE; a.voted = true; a.granted = ME }
	:: d_step { a.role == CANDIDATE && REACHED && VOTES(CONF(a), 1 - n) && (b.term < a.term || b.term == a.term && !b.voted) ->
		enter(b, a.term);
		if
		:: LAST(a) >= LAST(b) -> b.voted = true; a.granted = a.granted | OTHER
		:: else
		fi }
	:: d_step { a.role == CANDIDATE && MAY_ASK && !(a.granted & W) -> a.slotTerm = a.term; a.asking = ASK_VOTE }
	:: d_step { a.asking == ASK_VOTE && !replaced && b.slotTerm < a.term && LAST(a) >= HIGHEST_TAG ->
		a.asking = 0; a.granted = a.granted | W }
	:: d_step { a.role == CANDIDATE && QUORUM(CONF(a), a.granted) -> elect() }

	/* The log. */
	:: d_step { MAY_APPEND -> k = a.log.conf[a.log.last]; append(k) }
	:: d_step { a.synced < a.log.last -> a.synced++ }
	:: d_step { a.role == LEADER && REACHED && b.term <= a.term -> replicate() }
	:: d_step { a.role == LEADER && MAY_ASK && KEEPS_VOTE && TAG_INDEX > MAX(a.log.commit, a.witnessMatch) && a.log.term[TAG_INDEX] == a.term ->
#ifdef DISK
		a.area.commit = 0; copy(a.area, a.log, TAG_INDEX);
#endif
		a.slotTerm = a.term; a.slotTag = TAG(a, TAG_INDEX); a.asking = TAG_INDEX }
	:: d_step { a.asking != 0 && a.asking != ASK_VOTE && !replaced && b.slotTerm <= a.term -> a.witnessMatch = a.asking; a.asking = 0 }
	:: d_step { MAY_COMMIT(a.synced) -> commitTo(a.synced) }
	:: d_step { MAY_COMMIT(a.match) -> commitTo(a.match) }
	:: d_step { MAY_COMMIT(a.witnessMatch) -> commitTo(a.witnessMatch) }

	/* Votes go one at a time, and return together through a joint configuration. */
	:: d_step { MAY_CHANGE && CONF(a) == ALL -> append(ME | W) }
	:: d_step { MAY_CHANGE && CONF(a) == (ME | W) -> append(ME) }
	:: d_step { MAY_CHANGE && CONF(a) == (ME | W) -> append(ALL) }
	:: d_step { MAY_CHANGE && CONF(a) == ME -> append(ALL | (ME << 3)) }
	:: d_step { MAY_CHANGE && CONF(a) > ALL -> append(ALL) }

	/* A crash, or a leader that steps down. */
	:: d_step { a.role != FOLLOWER -> truncate(a.log, a.synced); follow(a) }

#ifdef DISK
	/* A node that the tag refuses takes the log from the disk, at any time. */
	:: d_step { a.role != LEADER && !replaced && LAST(a) < b.slotTag && MAX(a.term, b.slotTerm) < TERMS ->
		k = MAX(a.term, b.slotTerm) + 1; enter(a, k);
		a.log.commit = 0; copy(a.log, b.area, b.area.last); a.synced = a.log.last;
		checkCommitted(a) }
#endif

#ifdef EPOCHS
	/* Quorum is forced here while the other node is off and needs a second vote. */
	:: d_step { !forced && b.role == FOLLOWER && !QUORUM(CONF(b), OTHER) ->
		forced = ME; follow(a);
#ifndef NO_FORMAT
		replaced = true
#endif
		}
#endif
	od
}

/* After a crash of both nodes, one of them must be able to win with the other and the store. */
#define ELECTABLE(x, y, self) (VOTES(x.log.conf[MIN(x.log.commit, x.synced)], self) && QUORUM(x.log.conf[MIN(x.log.commit, x.synced)], \
	(1 << self) | (DURABLE(x) >= DURABLE(y) -> 2 >> self : 0) | (DURABLE(x) >= HIGHEST_TAG -> W : 0)))

/* Some node has the highest tag on its disk, unless a later term may have overtaken the tag. */
#define SATISFIABLE (MAX(DURABLE(node[0]), DURABLE(node[1])) >= HIGHEST_TAG || MAX(node[0].slotTerm, node[1].slotTerm) > HIGHEST_TAG / 8)

init {
	bool tagIsOnADisk, electionIsPossible; /* always false: they name the assertions */

	if
	:: committed.conf[0] = ALL
	:: committed.conf[0] = 1 | W
	:: committed.conf[0] = 1
	fi;
	atomic {
		d_step {
			/* Node 0 leads term 1. */
			committed.term[0] = 1; leaderOf[1] = 1;
			for (k : 0 .. 1) {
				node[k].log.term[0] = 1; node[k].log.conf[0] = committed.conf[0];
				node[k].term = 1; node[k].voted = true
			}
			node[0].role = LEADER
		}
		run Replica(0); run Replica(1)
	}
end:
	if
	:: atomic { !SATISFIABLE -> assert(tagIsOnADisk) }
	:: atomic { !ELECTABLE(node[0], node[1], 0) && !ELECTABLE(node[1], node[0], 1) -> assert(electionIsPossible) }
	fi
}
