package eventlog

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/failover/engine"
	"clusd/internal/api/output"
	"clusd/internal/testkit/testnode"
	"clusd/internal/winproto/even6"
	"clusd/msrpc"
	"clusd/msrpc/auth"
	"clusd/opnums/admin"
	"clusd/opnums/win32"
)

func entry(a failover.Action) *engine.Entry {
	return &engine.Entry{Action: a, GroupName: "Web", NodeNames: map[uint32]string{1: "N1", 2: "N2", 3: "N3"}}
}

// move returns a move to node 2.
func move(from uint32) *engine.Entry {
	why := failover.Reason{Cause: "asked", Rule: "named"}
	return entry(failover.Action{Kind: failover.ActionMoved, Move: &failover.Record{From: from, To: 2}, Reason: why})
}

func failure(f failover.FailureNote) *engine.Entry {
	f.Resource, f.Type, f.Node = "App", "Generic Application", 2
	why := failover.Reason{Cause: output.Quote("App failed", []string{"password=hunter2"}), Rule: "it restarts"}
	return entry(failover.Action{Kind: failover.ActionNote, Failure: &f, Reason: why})
}

func lastFailure() *engine.Entry {
	return failure(failover.FailureNote{New: true, Stalled: "no restart", FailoversUsedUp: "2 of 2"})
}

func loss(observer uint32) *engine.Entry {
	e := entry(failover.Action{Kind: failover.ActionNote, Event: failover.NodeLost, Node: 3, Reason: failover.Reason{Cause: "no lease"}})
	e.Observer = observer
	return e
}

func ofNode(event failover.NodeEvent) *engine.Entry {
	return entry(failover.Action{Kind: failover.ActionNote, Event: event, Node: 3, Reason: failover.Reason{Cause: "a cause", Rule: "a rule"}})
}

func moveOfKind(kind failover.MoveKind) *engine.Entry {
	e := move(1)
	e.Action.Move.Kind = kind
	return e
}

func cancelledMove(observer uint32) *engine.Entry {
	e := entry(failover.Action{Kind: failover.ActionNote, Text: "queued move cancelled", Reason: failover.Reason{Rule: "no node"}})
	e.Observer = observer
	return e
}

func observation(kind engine.ObservationKind) *engine.Entry {
	e := entry(failover.Action{Kind: failover.ActionNote, Node: 3, Reason: failover.Reason{Cause: "a cause"}})
	e.ResourceName = "App"
	e.Observed = &engine.Observation{Kind: kind, Interface: "N3 - eth0", Network: "LAN"}
	return e
}

func witnessFailure() *engine.Entry {
	e := failure(failover.FailureNote{New: true})
	e.Action.Failure.Type = "File Share Witness"
	return e
}

func TestEventsOfEntries(t *testing.T) {
	const moved = "41 1641 N2 Web|N1|N2|asked; named"
	const failed = "41 1069 N2 App|Web|Generic Application|App failed; it restarts"
	const stalled = "42 1205 N2 Web|App failed; no restart"
	for name, c := range map[string]struct {
		entry *engine.Entry
		want  []string
	}{
		"move":                   {move(1), []string{moved}},
		"first placement":        {move(0), nil},
		"failure":                {failure(failover.FailureNote{New: true}), []string{failed}},
		"last failure":           {lastFailure(), []string{failed, stalled, "43 1254 N2 Web|2 of 2"}},
		"failure decided again":  {failure(failover.FailureNote{Stalled: "no restart"}), []string{stalled}},
		"loss":                   {loss(1), []string{"41 1135 N1 N3|no lease"}},
		"loss in an older entry": {loss(0), []string{"41 1135 N3 N3|no lease"}},
		"orderly stop of a node": {ofNode(failover.NodeStopped), []string{"41 1063 N3 N3"}},
		"eviction":               {ofNode(failover.NodeEvicted), []string{"41 1011 N3 N3|a cause"}},
		"quarantine":             {ofNode(failover.NodeQuarantined), []string{"41 1672 N3 N3|a rule"}},
		"pause":                  {ofNode(failover.NodeWasPaused), nil},
		"failover":               {moveOfKind(failover.MoveFailover), []string{moved, "42 1153 N2 Web|N1|N2|asked; named"}},
		"failback":               {moveOfKind(failover.MoveFailback), []string{moved, "42 1154 N2 Web|N1|N2|asked; named"}},
		"cancelled move":         {cancelledMove(1), []string{"41 1155 N1 Web|no node"}},
		"older cancelled move":   {cancelledMove(0), nil},
		"other decision":         {entry(failover.Action{Kind: failover.ActionNote, Text: "move abandoned"}), nil},
		"lost quorum":            {observation(engine.ObservedQuorumLost), []string{"41 1177 N3 N3|a cause"}},
		"group online":           {observation(engine.ObservedGroupOnline), []string{"41 1201 N3 Web"}},
		"failed interface":       {observation(engine.ObservedInterfaceFailed), []string{"41 1127 N3 N3 - eth0|N3|LAN"}},
		"failed DNS update":      {observation(engine.ObservedDNSFailure), []string{"41 1196 N3 App|a cause"}},
		"later release's kind":   {observation("unknown"), nil},

		"failed witness": {witnessFailure(), []string{"41 1069 N2 App|Web|File Share Witness|App failed; it restarts", "44 1562 N2 App|App failed"}},
	} {
		var got []string
		for _, e := range newCatalog().events(10, c.entry) {
			if len(e.Values) != len(e.Fields) {
				t.Errorf("%s: the values %q do not fit the fields %q", name, e.Values, e.Fields)
			}
			got = append(got, fmt.Sprintf("%d %d %s %s", e.Record, e.ID, e.Computer, strings.Join(e.Values, "|")))
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

// An event that a node reports late has the time at which it happened.
func TestTimeOfLateEvent(t *testing.T) {
	e := observation(engine.ObservedQuorumLost)
	e.Time = time.Now()
	e.Observed.Time = e.Time.Add(-time.Hour)
	if got := newCatalog().events(0, e)[0].Time; !got.Equal(e.Observed.Time) {
		t.Errorf("got %v, want %v", got, e.Observed.Time)
	}
}

// The manual lists each event with its channel, level and fields, and each message shows all fields.
func TestManualListsEvents(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/event-log.md")
	if err != nil {
		t.Fatal(err)
	}
	levels := []string{even6.Critical: "Critical", even6.Error: "Error", even6.Warning: "Warning", even6.Information: "Information"}
	all := newCatalog().provider.Definitions
	for _, d := range all {
		row := fmt.Sprintf("(?m)^\\| %d \\| %s \\| %s \\|.*\\| `%s` \\|$", d.ID, path.Base(d.Channel.Name), levels[d.Level], strings.Join(d.Fields, "`, `"))
		if !regexp.MustCompile(row).Match(page) {
			t.Errorf("the manual has no row like %s", row)
		}
		if strings.Count(d.Message, "%") != len(d.Fields) || !strings.Contains(d.Message, fmt.Sprint("%", len(d.Fields))) {
			t.Errorf("the message %q does not fit the fields %q", d.Message, d.Fields)
		}
	}
	if rows := regexp.MustCompile(`(?m)^\| \d{4} \|`).FindAll(page, -1); len(rows) != len(all) {
		t.Errorf("the manual has %d events, and the catalog %d", len(rows), len(all))
	}
}

// Whichever nodes are up, exactly one of them shows the events of a member or of an evicted node.
func TestOneNodeShowsAnEvent(t *testing.T) {
	const members, evicted = 3, 4
	for up := 1; up < 1<<members; up++ {
		var nodes []registry.NodeState
		for i := range members {
			nodes = append(nodes, registry.NodeState{Node: uint32(i + 1), Up: up&(1<<i) != 0})
		}
		for owner := uint32(1); owner <= evicted; owner++ {
			showing := slices.DeleteFunc(slices.Clone(nodes), func(n registry.NodeState) bool {
				return !placement{self: n.Node, nodes: nodes}.shows(owner)
			})
			ownerIsUp := up&(1<<(owner-1)) != 0
			if len(showing) != 1 || !showing[0].Up || ownerIsUp && showing[0].Node != owner {
				t.Errorf("with the nodes %03b up, the events of node %d are on %+v", up, owner, showing)
			}
		}
	}
}

// fullView returns the view of node 2 on a full history of one entry, and a count of its reads.
func fullView(e *engine.Entry) (v *view, reads *int) {
	reads = new(int)
	return &view{
		catalog: newCatalog(), placement: placement{self: 2, nodes: []registry.NodeState{{Node: 2, Up: true}}},
		first: 500, end: 1524,
		entry: func(uint64) (*engine.Entry, error) {
			*reads++
			return e, nil
		},
	}, reads
}

func records(t *testing.T, v *view, s even6.Selection) (list []uint64) {
	t.Helper()
	s.Match = func(*even6.Event) bool { return true }
	events, err := v.read(s)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range events {
		list = append(list, e.Record)
	}
	return list
}

// A read may begin and end between the events of one entry.
func TestReadFromAnyRecord(t *testing.T) {
	v, _ := fullView(lastFailure())
	for _, c := range []struct {
		selection even6.Selection
		want      []uint64
	}{
		{even6.Selection{Limit: 4}, []uint64{2001, 2002, 2003, 2005}},
		{even6.Selection{From: 2002, Limit: 3}, []uint64{2002, 2003, 2005}},
		{even6.Selection{From: 6095, Limit: 3}, []uint64{6095}},
		{even6.Selection{From: math.MaxUint64, Limit: 3}, nil},
		{even6.Selection{From: math.MaxUint64, Backward: true, Limit: 2}, []uint64{6095, 6094}},
		{even6.Selection{From: 2005, Backward: true, Limit: 9}, []uint64{2005, 2003, 2002, 2001}},
		{even6.Selection{Backward: true, Limit: 9}, nil},
	} {
		if got := records(t, v, c.selection); !slices.Equal(got, c.want) {
			t.Errorf("%+v: got %d, want %d", c.selection, got, c.want)
		}
	}
}

// The latest 100 events take 100 reads, and so do the next 100.
func TestCostOfLatestEvents(t *testing.T) {
	v, reads := fullView(move(1))
	from := uint64(math.MaxUint64)
	for range 2 {
		*reads = 0
		got := records(t, v, even6.Selection{From: from, Backward: true, Limit: 100})
		if len(got) != 100 || *reads > 100 {
			t.Fatalf("%d events took %d reads", len(got), *reads)
		}
		from = got[99] - 1
	}
}

func TestAccess(t *testing.T) {
	cluster, err := admin.New(admin.Config{DB: testnode.OpenDB(t), NodeName: "N1"})
	if err != nil {
		t.Fatal(err)
	}
	var log bytes.Buffer
	s := &server{Config: Config{Cluster: cluster, Node: 1, Audit: zerolog.New(&log)}, catalog: newCatalog()}
	const administrators, guests = "S-1-5-32-544", "S-1-5-32-546"
	for name, c := range map[string]struct {
		group string
		ended func() error
		want  error
	}{
		"administrator":   {administrators, nil, nil},
		"guest":           {guests, nil, win32.ErrAccessDenied},
		"removed account": {administrators, func() error { return errors.New("removed") }, win32.ErrAccessDenied},
	} {
		log.Reset()
		id := &auth.Identity{User: "u", SID: "S-1-5-21-1-2-3-1000", Groups: []string{c.group}, Ended: c.ended}
		_, err = s.open(&msrpc.Call{Identity: id}, "EvtRpcQueryNext")
		audited := strings.Contains(log.String(), `"denied"`)
		if !errors.Is(err, c.want) || audited != (c.want != nil) {
			t.Errorf("%s: error %v, audit log %q", name, err, &log)
		}
	}
}
