//go:build system || long

package agent_test

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/agent"
	"clusd/resmon/types"
)

// planningHost is a host whose view can show a planned move.
type planningHost struct {
	host
	move *atomic.Pointer[types.MoveView]
}

func (h planningHost) RecordKeeper() types.RecordKeeper { return h }

func (h planningHost) ViewClone(ctx context.Context, id string) (*types.CloneView, error) {
	view, err := h.host.ViewClone(ctx, id)
	if err == nil {
		view.Move = h.move.Load()
	}
	return view, err
}

// startPlanning is start for an instance that sees the moves in the returned variable.
func (n *node) startPlanning() *atomic.Pointer[types.MoveView] {
	n.c.t.Helper()
	h := planningHost{host{n}, new(atomic.Pointer[types.MoveView])}
	instance, err := agent.Kind().Code.Open(h, n.resource())
	n.c.must(err)
	n.c.update(func() { n.up = true })
	n.c.must(n.call(instance.Online))
	n.instance = instance
	return h.move
}

func (n *node) awaitAnswer(want string) {
	n.c.t.Helper()
	n.c.wait(func() error {
		if got := n.attribute(types.PreparedPrefix + cloneName); got != want {
			return fmt.Errorf("%s answers %q, want %q", n.name, got, want)
		}
		return nil
	})
}

// keepsDirty are settings with which only checkpoints write buffers.
func keepsDirty() types.Properties {
	return types.Properties{postgres.PropParameters: []string{"shared_buffers=32MB", "jit=off", "bgwriter_lru_maxpages=0", "log_checkpoints=on"}}
}

const dirtyBuffers = 1000

// dirty changes more than dirtyBuffers buffers on all members.
func (c *cluster) dirty(primary *node) {
	c.t.Helper()
	primary.exec(fmt.Sprintf("create table wide (n int) with (fillfactor = 10); insert into wide select generate_series(1, %d)", 25*dirtyBuffers))
	primary.commit()
	c.settle()
}

// forgetLog drops the lines that were logged so far.
func (c *cluster) forgetLog() { c.update(func() { c.log = nil }) }

// logged returns the first group of each match in the log of a node.
func (n *node) logged(pattern string) (found []string) {
	line := regexp.MustCompile(`^\S+ ` + n.name + ` .*?` + pattern)
	n.c.update(func() {
		for _, text := range n.c.log {
			if match := line.FindStringSubmatch(text); match != nil {
				found = append(found, match[1])
			}
		}
	})
	return found
}

// awaitWritten returns the buffers that the first checkpoint or restartpoint in the log has written.
func (n *node) awaitWritten(kind string) (buffers int) {
	n.c.t.Helper()
	n.c.wait(func() (err error) {
		counts := n.logged(kind + ` complete: wrote (\d+) buffers`)
		if counts == nil {
			return fmt.Errorf("%s has logged no %s", n.name, kind)
		}
		buffers, err = strconv.Atoi(counts[0])
		return err
	})
	return buffers
}

// The members write their buffers while clients work, so the shutdown has next to none left.
func TestPreparedSwitchover(t *testing.T) {
	t.Parallel()
	db := newCluster(t, 2, keepsDirty())
	a, b := db.nodes[0], db.nodes[1]
	a.installTemplate()
	db.properties[postgres.PropAdopt] = a.name + ":" + a.dir
	move := a.startPlanning()
	b.start()
	a.elect()
	db.settle()
	a.awaitAnswer("0")
	db.dirty(a)

	db.forgetLog()
	loadEnded := a.load()
	move.Store(&types.MoveView{Number: 7, To: b.name})
	a.awaitAnswer("7")
	a.commit()
	if written := b.awaitWritten("restartpoint"); written < dirtyBuffers {
		t.Errorf("the target has written only %d buffers", written)
	}
	db.wait(func() error { // the log may lag
		if len(a.logged(`(checkpoint) complete`)) < max(2, len(a.logged(`(checkpoint) starting`))) {
			return errors.New("a checkpoint of the preparation is not logged")
		}
		return nil
	})
	db.forgetLog()
	move.Store(nil)
	a.demote()
	loadEnded()
	if written := a.awaitWritten("checkpoint"); written > dirtyBuffers/10 {
		t.Errorf("the shutdown has written %d buffers", written)
	}
	b.elect()
	db.settle()
}

// A new primary gets its synchronous standby although its buffers are still dirty.
func TestNewPrimaryNeedsNoCheckpoint(t *testing.T) {
	t.Parallel()
	for _, durability := range []string{postgres.Available, postgres.Strict} {
		t.Run(durability, func(t *testing.T) {
			t.Parallel()
			properties := keepsDirty()
			properties[postgres.PropDurability] = durability
			db := startCluster(t, 2, properties)
			a, b := db.nodes[0], db.nodes[1]
			db.dirty(a)
			a.demote()
			db.forgetLog()
			b.elect()
			db.settle()
			if forced := b.logged(`checkpoint starting: (.*wait.*)`); forced != nil {
				t.Errorf("the new primary has waited for the checkpoints %q", forced)
			}
			b.commit()
			b.crash()
			a.elect()
			db.must(a.checkRows())
		})
	}
}

// Commits wait for no standby until the checkpointer has read its name, so the record must list none.
func TestStandbyIsNotRecordedWhileCommitsIgnoreIt(t *testing.T) {
	t.Parallel()
	db := startCluster(t, 2, nil)
	a, b := db.nodes[0], db.nodes[1]
	checkpointer, err := strconv.Atoi(b.exec("select pid from pg_stat_activity where backend_type = 'checkpointer'"))
	db.must(err)
	a.demote()
	db.must(unix.Kill(checkpointer, unix.SIGSTOP))
	b.elect()
	db.wait(func() error {
		if standbys := db.stored().Standbys; standbys != nil {
			t.Fatalf("the record lists %v", standbys)
		}
		if events := b.exec("select string_agg(wait_event, ' ') from pg_stat_activity"); !strings.Contains(events, "CheckpointStart") {
			return errors.New("the primary does not wait for its checkpointer")
		}
		return nil
	})
	db.must(unix.Kill(checkpointer, unix.SIGCONT))
	db.settle()
}
