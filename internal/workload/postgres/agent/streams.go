package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/rule"
	"clusd/resmon/types"
)

// This file judges the streams of a primary.

// stream is a sender of WAL whose receiver has given a name of clusd's.
type stream struct {
	pid, name, address string
	peer               types.PeerView // the owner of its slot; zero without one
	ownRole, streaming bool
	sent, flushed      postgres.LSN

	moved    time.Time // when it last flushed more, or had nothing to flush
	slotless int       // for how many looks in a row it has streamed without a slot
}

// foreign reports whether the receiver is no member. A member has no slot for a moment when its
// stream begins and ends.
func (st stream) foreign() bool { return !st.ownRole || st.slotless > 2 }

func (st stream) stalled() bool { return time.Since(st.moved) > streamPatience }

// A stream outlasts its role, if that is dropped.
const streamsQuery = `select pid, lower(application_name), coalesce(host(client_addr), 'this node'), slot_name,
	coalesce(usename = '` + postgres.Role + `', true), state, sent_lsn, flush_lsn, pg_current_wal_flush_lsn()
	from pg_stat_replication left join pg_replication_slots on active_pid = pid
	where application_name ~* '^clusd_([0-9a-f]{16}|nobody)$' order by pid`

func (s *supervisor) readStreams(ctx context.Context) error {
	rows, err := s.local.Rows(ctx, streamsQuery)
	if err != nil {
		return err
	}
	before := s.leader.streams
	s.leader.streams = nil
	for _, row := range rows {
		st := stream{
			pid: row[0], name: row[1], address: row[2], ownRole: row[4] == "t", streaming: row[5] == "streaming",
			sent: postgres.ParseLSN(row[6]), flushed: postgres.ParseLSN(row[7]), moved: time.Now(),
		}
		if at := slices.IndexFunc(s.view.Peers, func(p types.PeerView) bool { return slotOf(p) == row[3] }); at >= 0 {
			st.peer = s.view.Peers[at]
		}
		if at := slices.IndexFunc(before, func(old stream) bool { return old.pid == st.pid }); at >= 0 {
			if st.streaming && before[at].flushed == st.flushed && st.flushed < postgres.ParseLSN(row[8]) {
				st.moved = before[at].moved
			}
			if st.streaming && !strings.HasPrefix(row[3], "clusd_") && st.sent >= s.leader.began {
				st.slotless = before[at].slotless + 1
			}
		}
		s.leader.streams = append(s.leader.streams, st)
	}
	return nil
}

// standbys returns the standbys that should be recorded, and the positions of all that are
// connected. The slot tells the node of each.
//
// A standby that has diverged can connect for an earlier timeline, and then reports its own WAL as
// flushed. It asks for this timeline only if it has not diverged, so only then is it wanted.
func (s *supervisor) standbys() (wanted []rule.Member, flushed map[rule.Member]postgres.LSN) {
	flushed = map[rule.Member]postgres.LSN{}
	for _, st := range s.leader.streams {
		if !st.peer.Up || st.foreign() || st.stalled() || !memberID.MatchString(st.name) || slices.Contains(s.record.Exposed, st.name) {
			continue
		}
		m := rule.Member{Node: st.peer.Node, ID: st.name}
		follows := st.streaming && st.sent >= s.leader.began && st.flushed != 0
		if flushed[m] = st.flushed; follows || slices.Contains(s.replication.told, m) {
			wanted = append(wanted, m)
		}
	}
	return rule.Sorted(wanted), flushed
}

var errStuckSender = errors.New("a sender of WAL hangs, so no standby can follow")

// policeStreams ends the streams that stand still, and those that could acknowledge commits in the
// name of a member.
func (s *supervisor) policeStreams(ctx context.Context) error {
	var errs []error
	detail := ""
	for _, st := range s.leader.streams {
		exposed := slices.Contains(s.record.Exposed, st.name)
		told := slices.ContainsFunc(s.replication.told, func(m rule.Member) bool { return m.ID == st.name })
		if st.foreign() && (told || !exposed || !memberID.MatchString(st.name)) || !st.foreign() && st.stalled() {
			_, err := s.local.Rows(ctx, fmt.Sprint("select pg_terminate_backend(", pgdata.ParseNumber(st.pid), ")"))
			errs = append(errs, err)
		}
		if st.foreign() {
			detail = "a replica at " + st.address + " uses the name of a member, and its confirmations do not count"
			if told || !exposed {
				errs = append(errs, s.expose(ctx, st.name))
			}
		} else if s.leader.deserted && time.Since(st.moved) > hangTime && !s.env.InMaintenance() {
			s.server.condemned.CompareAndSwap(nil, &errStuckSender)
		}
	}
	s.findings.Set(postgres.ForeignStream, detail, "change its cluster_name and application_name")
	return errors.Join(errs...)
}

// endSenders ends the streams of a primary that is shutting down, and so answers no query. The
// sender for a lost standby holds up the shutdown checkpoint once its socket is full. Without that
// checkpoint, no other standby could take over. They fetch it when the server runs as a standby.
//
// A sender needs a second signal if it blocks while it reports the first to its standby.
func (s *supervisor) endSenders() {
	for _, st := range s.leader.streams {
		if pid := pgdata.ParseNumber(st.pid); s.dir.UsedBy(pid) {
			_ = unix.Kill(int(pid), unix.SIGTERM) // it may have ended
		}
	}
}

// expose retires a name.
func (s *supervisor) expose(ctx context.Context, name string) error {
	s.log("a replica that is no member uses the name %s", name)
	if err := s.storeInTerm(ctx, s.record.WithExposed(name)); err != nil {
		return err
	}
	s.replication.told = slices.DeleteFunc(slices.Clone(s.replication.told), func(m rule.Member) bool { return m.ID == name })
	return s.tell()
}
