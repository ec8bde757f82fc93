//go:build system || long

package resmon

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/api/migration"
	"clusd/resmon/guard"
	"clusd/resmon/types"
)

// fileGuests is a type whose guest is the file "runs" in the directory of the property Dir. It
// appends its calls to the file "calls". Other files select faults:
//   - "hold": Send and Receive wait while it exists
//   - "keep": Offline fails with RetryKept, and "break": it fails otherwise
//   - "crash": Send reports a failure
//   - "sick": polls fail
//   - "unbegun": Online fails with RetryUnspent before it begins
//
// With the property Freezes, it can be suspended.
type fileGuests struct{}

type fileGuest struct {
	env types.Env
	dir string
}

func (fileGuests) Open(env types.Env, r types.Resource) (types.Instance, error) {
	g := &fileGuest{env, r.Properties.Text("Dir")}
	if r.Properties.Number("Freezes") == 1 {
		return freezingGuest{g}, nil
	}
	return g, nil
}

func (g *fileGuest) has(name string) bool {
	_, err := os.Stat(filepath.Join(g.dir, name))
	return err == nil
}

func (g *fileGuest) note(call string) {
	calls, _ := os.OpenFile(filepath.Join(g.dir, "calls"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	_, _ = calls.WriteString(call + " ") // the test misses the call after an error
	_ = calls.Close()
}

func (g *fileGuest) hold(ctx context.Context) {
	for g.has("hold") && ctx.Err() == nil {
		time.Sleep(time.Millisecond)
	}
}

func (g *fileGuest) run() error { return os.WriteFile(filepath.Join(g.dir, "runs"), nil, 0o600) }
func (g *fileGuest) end() error { return os.RemoveAll(filepath.Join(g.dir, "runs")) }

func (g *fileGuest) Online(context.Context) error {
	g.note("online")
	if g.has("unbegun") {
		return &types.Failure{Retry: types.RetryUnspent, Err: types.ErrNotBegun}
	}
	types.SetMigration(g.env, migration.Facts{Offer: migration.Offer{Live: true}})
	return g.run()
}

func (g *fileGuest) Offline(ctx context.Context) error {
	g.note("offline")
	g.hold(ctx)
	if g.has("crash") {
		g.env.Failed("told to crash")
	}
	switch {
	case g.has("keep"):
		return &types.Failure{Retry: types.RetryKept, Err: errors.New("told to stay")}
	case g.has("break"):
		return errors.New("told to fail")
	}
	return g.end()
}

func (g *fileGuest) Terminate(context.Context) error {
	g.note("terminate")
	return g.end()
}

func (g *fileGuest) IsAlive(context.Context) error {
	if g.has("sick") {
		return errors.New("told to be sick")
	}
	return nil
}

func (g *fileGuest) LooksAlive(ctx context.Context) error { return g.IsAlive(ctx) }
func (g *fileGuest) Active(context.Context) (bool, error) { return g.has("runs"), nil }
func (*fileGuest) Close() error                           { return nil }

func (g *fileGuest) Reload(_ context.Context, r types.Resource) (bool, error) {
	g.note("reload-" + r.PendingTimeout.String())
	return true, nil
}

func (g *fileGuest) Control(ctx context.Context, _ uint32, in []byte) ([]byte, uint32) {
	g.note("receive")
	if g.hold(ctx); ctx.Err() != nil {
		time.Sleep(20 * time.Millisecond)
	}
	if migration.OrderFor(migration.Receive, in).Kind == migration.Live && g.run() != nil {
		return nil, 31
	}
	return []byte("{}"), 0
}

// guestNode is a node with one resource of the type fileGuests.
type guestNode struct {
	*node
	r     Resource
	files fileGuest
}

func newGuestNode(t *testing.T) *guestNode {
	t.Helper()
	dir := t.TempDir()
	r := Resource{ID: "vm", Type: "Virtual Machine", Properties: Properties{"Dir": dir}, LooksAlive: 10 * time.Millisecond}
	return &guestNode{newNode(t, nil), r, fileGuest{dir: dir}}
}

// set replaces the faults.
func (n *guestNode) set(faults ...string) {
	n.t.Helper()
	for _, name := range []string{"keep", "break", "crash", "sick", "unbegun", "hold"} {
		path := filepath.Join(n.files.dir, name)
		var err error
		if slices.Contains(faults, name) {
			err = os.WriteFile(path, nil, 0o600)
		} else {
			err = os.RemoveAll(path)
		}
		if err != nil {
			n.t.Fatal(err)
		}
	}
}

// order issues the command for a step.
func (n *guestNode) order(step migration.Step, kind migration.Kind, ticket string) uint64 {
	n.t.Helper()
	in, err := (&migration.Order{Step: step, Kind: kind, Ticket: ticket}).Encode()
	if err != nil {
		n.t.Fatal(err)
	}
	n.number++
	//nolint:exhaustive // Describe is no command
	command := map[migration.Step]Kind{migration.Receive: Receive, migration.Send: Offline, migration.Resume: Online}[step]
	n.Do(Command{Number: n.number, Kind: command, Resource: n.r, In: in})
	return n.number
}

// live carries out a step of a live migration with the ticket 1.
func (n *guestNode) live(step migration.Step, want EventKind) Event {
	n.t.Helper()
	e := n.result(n.order(step, migration.Live, "1"))
	if e.Kind != want {
		n.t.Fatalf("%s ended with %+v, want kind %d", step, e, want)
	}
	return e
}

func (n *guestNode) calls() string {
	text, _ := os.ReadFile(filepath.Join(n.files.dir, "calls"))
	return strings.TrimSpace(string(text))
}

func (n *guestNode) awaitCalls(want string) {
	n.t.Helper()
	until(n.t, "the calls are "+want, func() (string, bool) { return n.calls(), n.calls() == want })
}

// want checks the calls since the last check, and that the guest is in the journal if it exists.
func (n *guestNode) want(calls string, exists bool) {
	n.t.Helper()
	entries, err := guard.ReadJournal(n.dir)
	if err != nil || n.calls() != calls || n.files.has("runs") != exists || len(entries) > 0 != exists {
		n.t.Fatalf("calls %q, want %q; exists: %t, want %t; journal %+v (%v)", n.calls(), calls, n.files.has("runs"), exists, entries, err)
	}
	if err = os.RemoveAll(filepath.Join(n.files.dir, "calls")); err != nil {
		n.t.Fatal(err)
	}
}

func (n *guestNode) failed() Event {
	n.t.Helper()
	return n.wait("a failure", func(e Event) bool { return e.Kind == Failed })
}

// A guest that was not sent stays online and is polled. Only the type's own success counts as sent.
func TestSendGuest(t *testing.T) {
	n := newGuestNode(t)
	n.run(Online, n.r, Onlined)
	n.wait("the offer", func(e Event) bool { return e.Facts != nil && e.Facts.Migration != nil && e.Facts.Migration.Offer.Live })
	n.set("keep")
	if e := n.live(migration.Send, Kept); e.Reason != "told to stay" {
		t.Errorf("%+v", e)
	}
	n.r.PendingTimeout = time.Hour // it limits the next attempt
	n.run(Configure, n.r, Configured)
	n.want("online offline reload-1h0m0s", true)
	n.set("sick")
	if e := n.failed(); e.Number != 1 || e.Blameless {
		t.Errorf("%+v", e)
	}
	n.want("terminate", false)

	for fault, sent := range map[string]bool{"": true, "break": false} {
		n.set(fault)
		n.run(Online, n.r, Onlined)
		if e := n.live(migration.Send, Stopped); e.Graceful != sent {
			t.Errorf("with the fault %q: %+v", fault, e)
		}
		n.want(map[bool]string{true: "online offline", false: "online offline terminate"}[sent], false)
	}

	n.set("keep") // without an order, nothing may stay
	n.run(Online, n.r, Onlined)
	n.run(Offline, n.r, Stopped)
	n.want("online offline terminate", false)
}

// A failure, a Terminate or a halt during a send is not lost, although the type says that the guest stays.
func TestEndDuringSend(t *testing.T) {
	n := newGuestNode(t)
	begin := func(faults ...string) uint64 {
		n.set(append(faults, "keep")...)
		n.run(Online, n.r, Onlined)
		return n.order(migration.Send, migration.Live, "1")
	}
	n.result(begin("crash"))
	if e := n.failed(); !strings.Contains(e.Reason, "told to crash") {
		t.Errorf("%+v", e)
	}
	n.want("online offline terminate", false)

	for _, end := range []func(){
		func() { n.run(Terminate, n.r, Stopped) },
		func() { n.Lease(1, 0) },
	} {
		send := begin("hold")
		n.awaitCalls("online offline")
		end()
		if e := n.result(send); e.Kind != Stopped || e.Graceful || n.files.has("runs") {
			t.Errorf("%+v", e)
		}
		if err := os.Remove(filepath.Join(n.files.dir, "calls")); err != nil {
			t.Fatal(err)
		}
	}
}

// Only the Online with its ticket and its properties uses a received copy.
func TestReceiveGuest(t *testing.T) {
	n := newGuestNode(t)
	if e := n.result(n.order(migration.Receive, migration.Quick, "1")); string(e.Out) != "{}" {
		t.Errorf("%+v", e)
	}
	n.want("receive", false)

	n.live(migration.Receive, Received)
	n.want("receive", true)
	n.live(migration.Resume, Onlined)
	if e := n.live(migration.Receive, Received); e.Reason == "" {
		t.Errorf("a guest that is online was received: %+v", e)
	}
	n.want("online", true)
	n.run(Offline, n.r, Stopped)

	n.live(migration.Receive, Received)
	n.run(Online, n.r, Onlined)
	n.run(Offline, n.r, Stopped)
	n.want("offline receive terminate online offline", false)

	n.live(migration.Receive, Received)
	if e := n.result(n.order(migration.Resume, migration.Live, "2")); e.Kind != OnlineFailed {
		t.Errorf("another ticket: %+v", e)
	}
	n.want("receive terminate", false)

	n.live(migration.Receive, Received)
	n.r.Properties = Properties{"Dir": n.files.dir, "Domain": "other"}
	n.live(migration.Resume, OnlineFailed)
	n.want("receive terminate", false)

	n.set("unbegun") // the copy exists all the same, although a new host has never seen it
	host := n.live(migration.Receive, Received).Host
	if host <= 0 {
		t.Fatal("the event names no host")
	}
	if err := unix.Kill(host, unix.SIGKILL); err != nil {
		t.Fatal(err)
	}
	n.wait("the loss of the host", func(e Event) bool { return e.Kind == HostLost })
	if e := n.live(migration.Resume, OnlineFailed); e.Retry != types.RetryUnspent {
		t.Errorf("%+v", e)
	}
	n.want("receive online terminate", false)
}

// A Terminate outlasts a reception in progress. The guardian kills a copy, and refuses the next one.
func TestCopyIsStopped(t *testing.T) {
	n := newGuestNode(t)
	n.set("hold")
	n.order(migration.Receive, migration.Live, "1")
	n.awaitCalls("receive")
	n.run(Terminate, n.r, Stopped)
	n.set()
	n.live(migration.Receive, Received) // it waits for the first one
	if calls := n.calls(); !strings.HasPrefix(calls, "receive terminate") {
		t.Errorf("calls: %q", calls)
	}

	n.Lease(1, 0)
	n.wait("the halt", func(e Event) bool { return e.Kind == Halted })
	// The guardian names the lease, or its forced stop if that is just ending.
	if e := n.live(migration.Receive, Received); e.Reason == "" || n.files.has("runs") || strings.Count(n.calls(), "receive") != 2 {
		t.Errorf("without a lease: %+v after %q", e, n.calls())
	}
	n.Lease(2, guard.Now()+int64(time.Hour))
	if e := n.live(migration.Resume, OnlineFailed); e.Reason != errNoCopy.Error() {
		t.Errorf("%+v", e)
	}
}
