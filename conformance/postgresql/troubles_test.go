//go:build long

package postgresql

import (
	"context"
	"errors"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"clusd/conformance/internal/rig"
	"clusd/conformance/nodes"
	"clusd/internal/testkit/sigstop"
)

// This file has the troubles that hit a server while its node stays healthy.

// freeze blocks all writes to the data of a node, until thaw, a loss of power or the end of the
// test. It needs options.onDisk.
func (c *cluster) freeze(m *rig.Member) error { return m.DataDisk.Freeze() }

func (c *cluster) thaw(m *rig.Member) error { return m.DataDisk.Thaw() }

// sync makes what the test has written to a node's data outlast a loss of power.
func (c *cluster) sync(m *rig.Member) error { return nodes.Command("", "sync", "-f", c.own(m, "")) }

// snapshot copies the data directory as it is at one instant. The server stands still meanwhile.
func (c *cluster) snapshot(m *rig.Member) error {
	saved := c.own(m, "/snapshot")
	stop := func(is func(title string) bool) error {
		list, err := processes(m, is)
		return errors.Join(err, sigstop.Send(list...))
	}
	// The postmaster is first, so that it starts no further process.
	return errors.Join(os.RemoveAll(saved), stop(isPostmaster), stop(isServer),
		nodes.Command("", "cp", "-a", c.data(m), saved), continueServer(m), c.sync(m))
}

// rollBack replaces the data directory of a node that is off with its snapshot.
func (c *cluster) rollBack(m *rig.Member) error {
	return errors.Join(os.RemoveAll(c.data(m)), os.Rename(c.own(m, "/snapshot"), c.data(m)), c.sync(m))
}

// stopPostmaster keeps a server from accepting connections. Its sessions go on.
func stopPostmaster(m *rig.Member) error { return signalAll(m, isPostmaster, syscall.SIGSTOP) }

// continueServer undoes stopPostmaster.
func continueServer(m *rig.Member) error { return signalAll(m, isServer, syscall.SIGCONT) }

func isServer(title string) bool {
	return isPostmaster(title) || strings.HasPrefix(title, "postgres: ")
}

func signalAll(m *rig.Member, is func(title string) bool, signal syscall.Signal) error {
	list, err := processes(m, is)
	for _, pid := range list {
		_ = syscall.Kill(pid, signal) // it may have exited
	}
	return err
}

// hold runs statements in a session that stays open until release or the end of the test.
func (c *cluster) hold(host string, statements ...string) (release func(), err error) {
	ctx, cancel := context.WithTimeout(c.tb.Context(), patient)
	defer cancel()
	conn, err := c.connect(ctx, host)
	if err != nil {
		return func() {}, err
	}
	release = sync.OnceFunc(func() { hangUp(conn) })
	c.tb.Cleanup(release)
	for _, sql := range statements {
		if _, err = conn.Exec(ctx, sql); err != nil {
			break
		}
	}
	return release, err
}

// overflow is for hold. It has more subtransactions than a checkpoint can list, so a standby that
// starts from that checkpoint admits no query.
const overflow = `BEGIN; CREATE TEMPORARY TABLE overflow (n int); DO $$ BEGIN FOR n IN 1..100 LOOP
	BEGIN INSERT INTO overflow VALUES (n); EXCEPTION WHEN unique_violation THEN NULL; END;
END LOOP; END $$`

// terminateClusd ends the sessions of the role clusd, but not its streams.
const terminateClusd = "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'clusd' AND backend_type = 'client backend'"

// useUpConnections acts as a pool of superusers that takes every free connection of a server, until
// release or the end of the test. When the server is full, it runs the statements and returns.
func (c *cluster) useUpConnections(host string, statements ...string) (release func(), err error) {
	ctx, cancel := context.WithCancel(c.tb.Context())
	var pool []*pgx.Conn
	grow := func() error {
		for {
			conn, failed := c.connect(ctx, host)
			if failed != nil {
				return failed
			}
			pool = append(pool, conn)
		}
	}
	const tooManyConnections = "53300"
	var refusal *pgconn.PgError
	if err = grow(); errors.As(err, &refusal) && refusal.Code == tooManyConnections && len(pool) > 0 {
		err = nil
		for _, sql := range statements {
			_, failed := pool[0].Exec(ctx, sql)
			err = errors.Join(err, failed)
		}
	}
	done := make(chan struct{})
	c.running.Go(func() {
		defer close(done)
		for ; ctx.Err() == nil; nodes.Sleep(ctx, 50*time.Millisecond) {
			_ = grow() // it always ends with an error
		}
		for _, conn := range pool {
			hangUp(conn)
		}
	})
	return func() {
		cancel()
		<-done
	}, err
}

// powerOffAll turns all nodes off at once.
func (c *cluster) powerOffAll() error {
	return nodes.Each(c.Cluster.Nodes, func(n *nodes.Node) error { return c.Members[n.Index].Service.PowerOff() })
}

func (c *cluster) startAll() error {
	return nodes.Each(c.Cluster.Nodes, func(n *nodes.Node) error { return c.Members[n.Index].Service.Start() })
}
