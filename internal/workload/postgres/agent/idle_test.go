package agent

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/backup"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/task"
	"clusd/resmon/types"
)

// These tests run the tasks of a standby on a virtual clock, against a stand-in for its server.
// BenchmarkIdleInstance measures real servers.

// standIn answers the health check as a standby does, and any other query with no rows. It runs
// outside the bubble of synctest, so the virtual clock stands still while it answers.
type standIn struct {
	run  pgdata.RunDirectory
	port int // of the primary, and of its own socket

	sessions, checks, dials atomic.Int64
	busy                    atomic.Bool // its WAL grows
	broken                  atomic.Bool // it closes each new session
}

func newStandIn(t *testing.T) *standIn {
	t.Helper()
	dir, err := os.MkdirTemp("/tmp", "clusd-idle-") //nolint:usetesting // t.TempDir is too long for a socket
	succeed(t, err)
	t.Cleanup(func() { succeed(t, os.RemoveAll(dir)) })
	primary, err := net.Listen("tcp", "127.0.0.1:0")
	succeed(t, err)
	f := &standIn{run: pgdata.RunDirectory(dir), port: primary.Addr().(*net.TCPAddr).Port}
	acceptAll(t, primary, func(net.Conn) { f.dials.Add(1) })
	succeed(t, os.Mkdir(f.run.Sockets(), 0o700))
	local, err := net.Listen("unix", filepath.Join(f.run.Sockets(), fmt.Sprint(".s.PGSQL.", f.port)))
	succeed(t, err)
	acceptAll(t, local, f.serve)
	return f
}

// acceptAll serves each connection of a listener until the test ends.
func acceptAll(t *testing.T, l net.Listener, serve func(net.Conn)) {
	t.Helper()
	var wg sync.WaitGroup
	wg.Go(func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			wg.Go(func() {
				defer conn.Close()
				serve(conn)
			})
		}
	})
	t.Cleanup(func() {
		l.Close()
		wg.Wait()
	})
}

func (f *standIn) serve(conn net.Conn) {
	b := pgproto3.NewBackend(conn, conn)
	if _, err := b.ReceiveStartupMessage(); err != nil || f.broken.Load() {
		return
	}
	f.sessions.Add(1)
	b.Send(&pgproto3.AuthenticationOk{})
	for {
		b.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
		if b.Flush() != nil {
			return
		}
		message, _ := b.Receive() // nil at the end of the session
		query, ok := message.(*pgproto3.Query)
		if !ok {
			return
		}
		if query.String == clientQuery {
			f.answerCheck(b)
		}
		b.Send(&pgproto3.CommandComplete{})
	}
}

func (f *standIn) answerCheck(b *pgproto3.Backend) {
	position := f.checks.Add(1)
	if !f.busy.Load() {
		position = 0
	}
	row := [][]byte{[]byte("t"), fmt.Appendf(nil, "1/%X", position), []byte("f"), []byte("on"), []byte("f"), nil, nil, []byte("f")}
	b.Send(&pgproto3.RowDescription{Fields: make([]pgproto3.FieldDescription, len(row))})
	b.Send(&pgproto3.DataRow{Values: row})
}

// unmaintained is the environment of an instance whose tasks have nothing to publish.
type unmaintained struct{ instanceEnv }

func (unmaintained) InMaintenance() bool { return false }

// startTasks starts the tasks of a streaming standby, and lets them settle. It must be called in a
// bubble of synctest.
func (f *standIn) startTasks(t *testing.T) *supervisor {
	t.Helper()
	report := postgres.Report{State: postgres.Primary}
	primary := types.PeerView{
		Node: "a", Up: true, Role: true, Addresses: []string{"127.0.0.1"},
		Attributes: map[string]string{postgres.ReportAttribute("shop"): report.Encode()},
	}
	s := &supervisor{
		env: unmaintained{}, run: f.run, dir: ownDirectory(t), output: func(line string) { t.Log(line) },
		config: &config{clone: "shop", node: "b", port: f.port, backup: backup.Settings{Clone: "shop", Node: "b", Port: f.port}},
		view:   &types.CloneView{Peers: []types.PeerView{primary, {Node: "b"}}},
		self:   pgdata.Marker{Member: newMember("b")}, server: &server{Process: &pgdata.Process{}, answered: true},
	}
	succeed(t, s.dir.Renew(), s.dir.Below("pg_wal").Make())
	s.voice.last.report = postgres.Report{State: postgres.Streaming, Run: "first"}
	s.backups = backupsOf(s)
	s.latest.Store(s.config)
	s.beat()
	s.share()
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	for _, task := range s.tasks() {
		wg.Go(func() { task(ctx) })
	}
	t.Cleanup(func() {
		synctest.Wait() // for a check that is running
		cancel()
		wg.Wait()
	})
	time.Sleep(10*time.Second + time.Millisecond)
	synctest.Wait()
	return s
}

// countSyncs lets a minute pass. It counts the syncs by the times that the check sets before each.
func countSyncs(t *testing.T, d pgdata.Directory) (syncs int64) {
	t.Helper()
	times := map[string]time.Time{}
	for end := time.Now().Add(time.Minute); !time.Now().After(end); time.Sleep(task.QuickTick) {
		synctest.Wait()
		for _, path := range []string{d.Path(), d.Below("pg_wal").Path()} {
			info, err := os.Stat(path)
			succeed(t, err)
			if last, known := times[path]; known && !last.Equal(info.ModTime()) {
				syncs++
			}
			times[path] = info.ModTime()
		}
	}
	return syncs
}

func TestIdleInstanceWithStandInKeepsBudget(t *testing.T) {
	f := newStandIn(t)
	synctest.Test(t, func(t *testing.T) {
		s := f.startTasks(t)
		f.sessions.Store(0)
		f.checks.Store(0)
		f.dials.Store(0)
		syncs := countSyncs(t, s.dir)
		for _, c := range []struct {
			what               string
			count, min, budget int64
		}{
			{"syncs", syncs, 12, 12},
			{"health checks", f.checks.Load(), 12, 12},
			{"new sessions", f.sessions.Load(), 12, 24},
			{"connections to the primary's port", f.dials.Load(), 1, 15}, // they are counted a moment late
		} {
			if c.count < c.min || c.count > c.budget {
				t.Errorf("an idle minute has %d %s, want %d to %d", c.count, c.what, c.min, c.budget)
			}
		}
	})
}

func TestBusyInstanceWithStandInIsCheckedOften(t *testing.T) {
	f := newStandIn(t)
	synctest.Test(t, func(t *testing.T) {
		s := f.startTasks(t)
		f.busy.Store(true)
		time.Sleep(10 * time.Second)
		synctest.Wait()
		f.checks.Store(0)
		syncs := countSyncs(t, s.dir)
		if checks := f.checks.Load(); checks != 30 || syncs != 30 {
			t.Errorf("a busy minute has %d health checks and %d syncs, want 30 of each", checks, syncs)
		}
	})
}

// The long pauses of an idle instance do not count as time in which its server has failed.
func TestIdleInstanceWithStandInCondemnsItsServer(t *testing.T) {
	f := newStandIn(t)
	synctest.Test(t, func(t *testing.T) {
		s := f.startTasks(t)
		f.broken.Store(true)
		time.Sleep(hangTime)
		synctest.Wait()
		if s.fault.Load() == nil || s.server.end() != nil {
			t.Errorf("after %v, the fault is %v, and the server's end is %v", hangTime, s.fault.Load(), s.server.end())
		}
		time.Sleep(5 * time.Second)
		synctest.Wait()
		if s.server.end() == nil {
			t.Error("the server is not condemned one idle interval later")
		}
	})
}
