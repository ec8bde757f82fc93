package opnums

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/engine"
	"clusd/opnums/admin"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
	"clusd/resmon"
)

// ApiRestartResource takes a resource offline and online again. ApiFailResource simulates a
// failure, which uses up one restart. Neither changes the persistent state.
func TestRestartAndFailure(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	r := w.online(w.makeResource(t, w.group(), "R", "Generic Service"))
	id := w.nameOf(r)
	commands := func() (list []resmon.Kind) {
		for _, c := range w.live.monitor.Done() {
			if c.Resource.ID == id && (c.Kind == resmon.Online || c.Kind == resmon.Offline || c.Kind == resmon.Terminate) {
				list = append(list, c.Kind)
			}
		}
		return list
	}
	restarts := func() (n int) {
		err := w.db.View(t.Context(), func(tx *registry.Tx) error {
			live, err := w.live.engine.ViewResource(tx, id)
			n = len(live.Restarts)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	want := commands()
	for _, x := range []struct {
		what     string
		ask      func() uint32
		stop     resmon.Kind
		restarts int
	}{
		{"restart", func() uint32 {
			return must[wire.RestartResourceOut](t, w.client, 146, wire.RestartResourceIn{Resource: r}).Status
		}, resmon.Offline, 0},
		{"fail", func() uint32 {
			return must[wire.FailResourceOut](t, w.client, 16, wire.FailResourceIn{Resource: r}).Status
		}, resmon.Terminate, 1},
	} {
		w.hold(r, resmon.Online) // keeps it in OnlinePending
		wantStatus(t, x.what, x.ask(), 0)
		w.until(t, x.what+": on its way back", r, failover.ResourceOnlinePending)
		w.release()
		w.until(t, x.what+": back", r, failover.ResourceOnline)
		if want = append(want, x.stop, resmon.Online); !slices.Equal(commands(), want) {
			t.Errorf("%s: commands %v, want %v", x.what, commands(), want)
		}
		if got := restarts(); got != x.restarts {
			t.Errorf("%s: %d restarts, want %d", x.what, got, x.restarts)
		}
		if got := w.live.persistent(t, schema.KeyResources, "R"); got != schema.PersistentOnline {
			t.Errorf("%s: persistent state %d", x.what, got)
		}
	}
}

// A client's last accepted request sets the persistent state of a group and its resources. A
// refused request does not.
func TestPersistentStateOfGroups(t *testing.T) {
	t.Parallel()
	s := newLiveServer(t)
	c := s.client(administrator())
	g := c.makeGroup(t, "G")
	c.makeResource(t, g, "R", "Generic Service")
	const unknown = 0x80000000
	for _, x := range []struct {
		what string
		got  func() uint32
		code win32.Status
		want uint32
	}{
		{"49", func() uint32 { return settled[wire.OnlineGroupOut](t, c, 49, wire.OnlineGroupIn{Group: g}) }, 0, schema.PersistentOnline},
		{"50", func() uint32 { return settled[wire.OfflineGroupOut](t, c, 50, wire.OfflineGroupIn{Group: g}) }, 0, schema.PersistentOffline},
		{"130, refused", func() uint32 {
			return must[wire.OnlineGroupExOut](t, c, 130, wire.OnlineGroupExIn{Group: g, OnlineFlags: unknown}).Status
		}, win32.ErrInvalidParameter, schema.PersistentOffline},
		{"130", func() uint32 {
			return settled[wire.OnlineGroupExOut](t, c, 130, wire.OnlineGroupExIn{Group: g, OnlineFlags: failover.OnlineGroupSynchronous})
		}, 0, schema.PersistentOnline},
		{"131, refused", func() uint32 {
			return must[wire.OfflineGroupExOut](t, c, 131, wire.OfflineGroupExIn{Group: g, OfflineFlags: unknown}).Status
		}, win32.ErrInvalidParameter, schema.PersistentOnline},
		{"131", func() uint32 { return settled[wire.OfflineGroupExOut](t, c, 131, wire.OfflineGroupExIn{Group: g}) }, 0, schema.PersistentOffline},
	} {
		wantStatus(t, x.what, x.got(), x.code)
		if group, member := s.persistent(t, schema.KeyGroups, "G"), s.persistent(t, schema.KeyResources, "R"); group != x.want || member != x.want {
			t.Errorf("%s: persistent state %d, of the resource %d, want %d", x.what, group, member, x.want)
		}
	}
}

// historyEngine is an engine with a history, in which every object last changed state at one
// cluster time.
type historyEngine struct {
	admin.NoEngine
	since   time.Duration
	history []engine.Entry
}

func (s *historyEngine) ViewGroup(*registry.Tx, string) (*failover.GroupLive, error) {
	return &failover.GroupLive{Since: s.since}, nil
}

func (s *historyEngine) ViewResource(*registry.Tx, string) (*failover.ResourceLive, error) {
	return &failover.ResourceLive{Since: s.since}, nil
}

func (s *historyEngine) Ask(context.Context, []byte) ([]byte, error) {
	return json.Marshal(engine.Answer{History: s.history})
}

const (
	groupChangedAt    = 0x03002d5d // GROUP_GET_STATE_CHANGE_TIME
	resourceChangedAt = 0x01002d5d // RESOURCE_GET_STATE_CHANGE_TIME
)

// changedAt asks a group or resource when its state last changed.
func (c *client) changedAt(tb testing.TB, h any) time.Time {
	tb.Helper()
	code := uint32(resourceChangedAt)
	if _, ok := h.(wire.HGroup); ok {
		code = groupChangedAt
	}
	const epoch = 11644473600 // seconds from 1601 to 1970
	n := binary.LittleEndian.Uint64(c.ask(tb, h, code, nil))
	return time.Unix(int64(n/1e7)-epoch, int64(n%1e7)*100)
}

// A state change is reported in wall-clock time, even if cluster time stood still for an hour.
// Every query returns the same time.
func TestStateChangeTime(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	noon := time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC)
	e := &historyEngine{history: []engine.Entry{
		{Time: noon.Add(3 * time.Hour), At: 2 * time.Hour},
		{Time: noon.Add(time.Hour), At: time.Hour},
	}}
	ifaces, err := New(Config{DB: s.db, Engine: e, NodeName: testNode, Logger: zerolog.Nop()})
	if err != nil {
		t.Fatal(err)
	}
	s.iface = ifaces[0]
	c := s.client(administrator())
	o := openAllObjects(t, c)
	for range 2 { // the second pass has no history
		for _, x := range []struct{ minutes, passed int }{{30, 30}, {60, 60}, {90, 90}, {125, 185}} {
			e.since = time.Duration(x.minutes) * time.Minute
			want := noon.Add(time.Duration(x.passed) * time.Minute)
			for _, h := range []any{o.group, o.res} {
				if got := c.changedAt(t, h); !got.Equal(want) {
					t.Errorf("%T, changed at %v: got %v, want %v", h, e.since, got.UTC(), want)
				}
			}
		}
		e.history = nil
	}
}

// A state change records the current wall-clock time. A request that changes nothing keeps the old
// time.
func TestStateChangeTimeOfEngine(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	g, r := w.groupOf1()
	for _, step := range []func(){
		func() { w.online(r) },
		func() {
			wantStatus(t, "offline", settled[wire.OfflineGroupOut](t, w.client, 50, wire.OfflineGroupIn{Group: g}), 0)
			w.until(t, "offline", g, failover.GroupOffline)
		},
	} {
		before := time.Now().Add(-time.Second) // allows for clock adjustments
		step()
		after := time.Now().Add(time.Second)
		for _, h := range []any{g, r} {
			at := w.changedAt(t, h)
			if at.Before(before) || at.After(after) {
				t.Errorf("%T changed between %v and %v, got %v", h, before, after, at)
			}
			w.ask(t, r, 0x0140005e, proplist.Append(nil, []proplist.Property{proplist.One("Description", proplist.SyntaxSZ, registry.EncodeSZ("x"))}))
			if again := w.changedAt(t, h); !again.Equal(at) {
				t.Errorf("%T: told %v, then %v", h, at, again)
			}
		}
	}
}
