package engine

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/engine/fakemon"
	"clusd/internal/api/migration"
	"clusd/resmon"
	"clusd/resmon/types"
)

// guestWorld is a world of two nodes with the guest "vm" in group "g", online on the source. Each
// machine notes the steps that its monitor and its relay see.
type guestWorld struct {
	*world
	source, target *machine

	// These are guarded by world.mu.
	faults   map[string]fakemon.Behaviour // by step
	refusals map[migration.Step]string
	orders   map[migration.Step]*migration.Order // the last of each step
}

func newGuestWorld(t *testing.T) *guestWorld {
	t.Helper()
	w := &guestWorld{
		world: newWorld(t, 2), faults: map[string]fakemon.Behaviour{},
		refusals: make(map[migration.Step]string), orders: make(map[migration.Step]*migration.Order),
	}
	w.source, w.target = w.list[0], w.list[1]
	for _, m := range w.list {
		m.mon.Script(func(c resmon.Command) fakemon.Behaviour { return w.behaviour(m, c) })
		m.mon.Answer(w.answer)
	}
	w.guestGroup("g", "vm")
	w.source.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
	w.source.until(failover.GroupOnline, w.source.id)
	w.offer()
	w.forgetSteps()
	return w
}

// guestGroup creates a group with a guest of the domain "guest".
func (w *guestWorld) guestGroup(group, id string) {
	w.t.Helper()
	w.group(group, id)
	w.must(w.source.db.Update(w.t.Context(), w.who, func(tx *registry.Tx) error {
		key, err := tx.OpenKey(registry.Root, schema.KeyResources+`\`+id)
		private, _, failed := tx.CreateKey(key, schema.KeyParameters, nil)
		return errors.Join(err, failed, tx.SetString(key, schema.ValType, "Virtual Machine"), tx.SetString(private, "Domain", "guest"))
	}))
}

func (w *guestWorld) setProperty(name string, value uint32) {
	w.t.Helper()
	w.must(w.source.db.Update(w.t.Context(), w.who, func(tx *registry.Tx) error {
		key, err := tx.OpenKey(registry.Root, schema.KeyResources+`\vm\`+schema.KeyParameters)
		return errors.Join(err, tx.SetDWord(key, name, value))
	}))
}

// offer has the source's type offer both kinds, and waits until the plan has that.
func (w *guestWorld) offer() {
	w.t.Helper()
	facts := &types.Facts{Migration: &migration.Facts{Offer: migration.Offer{Live: true, Quick: true}}}
	w.source.mon.Report(resmon.Event{Kind: resmon.StatusText, Resource: "vm", Facts: facts})
	w.await("the offer", func() bool { return w.guest().Offer != nil })
}

func (w *guestWorld) behaviour(m *machine, c resmon.Command) fakemon.Behaviour {
	//nolint:exhaustive // the other commands are named by their order, or not noted
	step := map[resmon.Kind]string{resmon.Online: "boot", resmon.Offline: "stop", resmon.Terminate: "terminate", resmon.Check: "probe"}[c.Kind]
	order, _ := migration.ParseOrder(c.In)
	if order != nil {
		step = string(order.Step)
	}
	if step != "" && c.Resource.Type == "Virtual Machine" {
		m.note(step)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if order != nil {
		w.orders[order.Step] = order
	}
	return w.faults[step]
}

func (w *guestWorld) answer(r resmon.ControlRequest) ([]byte, uint32) {
	order, err := migration.ParseOrder(r.In)
	if err != nil {
		return nil, 1
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	out, _ := json.Marshal(migration.Reply{Refusal: w.refusals[order.Step], Guest: []byte(`"described"`), Socket: "/hypervisor"})
	return out, 0
}

func (w *guestWorld) fault(step string, b fakemon.Behaviour) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.faults[step] = b
}

func (w *guestWorld) order(step migration.Step) *migration.Order {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.orders[step]
}

func (m *machine) note(step string) {
	m.w.mu.Lock()
	defer m.w.mu.Unlock()
	m.steps = append(m.steps, step)
}

// took returns and forgets the steps of a machine.
func (w *guestWorld) took(m *machine) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	steps := strings.Join(m.steps, ", ")
	m.steps = nil
	return steps
}

// forgetSteps drops the probes that follow a start or a reload.
func (w *guestWorld) forgetSteps() {
	time.Sleep(100 * time.Millisecond)
	w.took(w.source)
	w.took(w.target)
}

// wantSteps checks the steps since the last call, after the nodes have had time for more.
func (w *guestWorld) wantSteps(source, target string) {
	w.t.Helper()
	time.Sleep(100 * time.Millisecond)
	if gotSource, gotTarget := w.took(w.source), w.took(w.target); gotSource != source || gotTarget != target {
		w.t.Fatalf("the source took %q and the target %q, want %q and %q", gotSource, gotTarget, source, target)
	}
}

func (w *guestWorld) await(what string, so func() bool) {
	w.t.Helper()
	for end := time.Now().Add(limit); !so(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			w.t.Fatalf("waiting for %s: the guest is %+v", what, w.guest())
		}
	}
}

func (w *guestWorld) guest() (l *failover.ResourceLive) {
	w.t.Helper()
	w.must(w.source.db.Local(func(tx *registry.Tx) (err error) { l, err = w.source.e.ViewResource(tx, "vm"); return err }))
	return l
}

func (w *guestWorld) move(kind migration.Kind) {
	w.t.Helper()
	w.source.do(failover.Request{Kind: failover.RequestMoveGroupTo, Object: "g", Node: w.target.id, Migration: kind})
}

// holdSend begins a live migration whose Send ends as b says, after a Release.
func (w *guestWorld) holdSend(b fakemon.Behaviour) {
	w.t.Helper()
	b.Hold = true
	w.fault("send", b)
	w.move(migration.Live)
	w.await("the send", func() bool { return w.order(migration.Send) != nil })
	w.wantSteps("forward to 2, send", "receive, accept from 1 for /hypervisor")
}

func (w *guestWorld) permitted() bool {
	_, err := os.Stat(w.order(migration.Send).Permit)
	return err == nil
}

// ended waits until the group is online on a node without a migration, and returns the last result.
func (w *guestWorld) ended(on *machine) failover.MigrationResult {
	w.t.Helper()
	var g *failover.GroupLive
	w.await("the end of the migration", func() bool {
		w.must(w.source.db.Local(func(tx *registry.Tx) (err error) { g, err = w.source.e.ViewGroup(tx, "g"); return err }))
		return g.Migration == nil && g.Migrated != nil && g.Move == nil && g.State == failover.GroupOnline && g.Owner == on.id
	})
	return *g.Migrated
}

// notingRelay is a migration.Relay that only notes its calls.
type notingRelay struct{ m *machine }

func (m *machine) relay() migration.Relay {
	if m.noRelay {
		return nil
	}
	return notingRelay{m}
}

func (r notingRelay) Accept(_ string, from uint32, socket string) (io.Closer, error) {
	r.m.note(fmt.Sprintf("accept from %d for %s", from, socket))
	return r, nil
}

func (r notingRelay) Forward(_ string, to uint32, _ string) (io.Closer, error) {
	r.m.note(fmt.Sprint("forward to ", to))
	return r, nil
}

func (r notingRelay) Close() error {
	r.m.note("close")
	return nil
}
