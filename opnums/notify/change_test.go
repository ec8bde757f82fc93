package notify

import (
	"context"
	_ "embed"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/rs/zerolog"
	"pgregory.net/rapid"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/clusdb/sd"
	"clusd/failover"
	"clusd/internal/testkit/testnode"
	"clusd/opnums/admin"
	"clusd/opnums/property"
	"clusd/opnums/proplist"
)

// forge builds changes for a mirror from text, with one operation per line:
//
//	key PATH, delete PATH (with its subkeys), security PATH
//	set PATH NAME sz|cut|dword|multi|bin|none DATA..., unset PATH NAME
//	(cut is an sz without its NUL)
//	live group|resource ID state=N seq=N owner=N, state network|interface|node ID N, clear
//	record NAME JSON
//	up NODE INCARNATION, down NODE INCARNATION
//	announce TYPE FLAG PATH DATA
//	by CALL (the method that makes the change)
//
// "_" is a blank, and "." is the root key.
type forge struct {
	keys   map[string]registry.KeyID
	values map[string]registry.Value // by path, NUL, name
	last   registry.KeyID
	index  uint64
}

func newForge() *forge {
	return &forge{keys: map[string]registry.KeyID{"": registry.Root}, values: map[string]registry.Value{}, last: 100}
}

func (f *forge) ancestors(path string) (list []registry.KeyID) {
	for path != "" {
		path = path[:max(0, strings.LastIndexByte(path, '\\'))]
		list = append(list, f.keys[path])
	}
	return list
}

func (f *forge) change(lines string) (*registry.Change, error) {
	f.index++
	c := &registry.Change{Index: f.index, Time: time.Unix(1700000000, 0)}
	for line := range strings.Lines(lines) {
		words := strings.Fields(line)
		for i := range words {
			words[i] = strings.ReplaceAll(words[i], "_", " ")
		}
		if len(words) < 1 {
			continue
		}
		if words[0] == "by" {
			c.Who.Call = words[1]
			continue
		}
		ops, err := f.op(words[0], words[1:])
		if err != nil {
			return nil, fmt.Errorf("%s: %w", line, err)
		}
		c.Ops = append(c.Ops, ops...)
	}
	return c, nil
}

func (f *forge) op(verb string, w []string) ([]registry.ChangeOp, error) {
	if len(w) > 0 && w[0] == "." {
		w[0] = ""
	}
	switch verb {
	case "key":
		f.last++
		f.keys[w[0]] = f.last
		return []registry.ChangeOp{{Kind: registry.KeyCreated, Key: f.last, Ancestors: f.ancestors(w[0]), Path: w[0]}}, nil
	case "delete":
		return f.delete(w[0]), nil
	case "security":
		return []registry.ChangeOp{{Kind: registry.SecuritySet, Key: f.keys[w[0]], Ancestors: f.ancestors(w[0]), Path: w[0]}}, nil
	case "set", "unset":
		return f.set(w)
	case "live":
		return f.live(w)
	case "state":
		n, err := strconv.Atoi(w[2])
		prefix := map[string]string{
			"network": schema.VolatileNetwork, "interface": schema.VolatileInterface, "node": schema.VolatileNodeStatus,
		}[w[0]]
		return []registry.ChangeOp{{Kind: registry.VolatileSet, Value: registry.Value{Name: prefix + w[1], Data: []byte{byte(n)}}}}, err
	case "record":
		return []registry.ChangeOp{{Kind: registry.VolatileSet, Value: registry.Value{Name: w[0], Data: []byte(w[1])}}}, nil
	case "clear":
		return []registry.ChangeOp{{Kind: registry.VolatilesCleared}}, nil
	case "up", "down":
		n, err := strconv.Atoi(w[0])
		if err != nil {
			return nil, err
		}
		inc, err := strconv.Atoi(w[1])
		kind := map[string]registry.ChangeKind{"up": registry.NodeUp, "down": registry.NodeDown}[verb]
		return []registry.ChangeOp{{Kind: kind, Node: uint32(n), Incarnation: uint64(inc)}}, err
	case "announce":
		typ, err := strconv.ParseUint(w[0], 0, 32)
		if err != nil {
			return nil, err
		}
		flag, err := strconv.ParseUint(w[1], 0, 64)
		a := Announcement{Type: ObjectType(typ), Flag: flag, Key: f.keys[w[2]], ID: lastName(w[2]), Buffer: []byte(w[3])}
		return []registry.ChangeOp{{Kind: registry.VolatileSet, Value: registry.Value{Name: announceRecord, Data: encoded(a)}}}, err
	}
	return nil, fmt.Errorf("verb %q", verb)
}

func (f *forge) delete(path string) (ops []registry.ChangeOp) {
	var below []string
	for p := range f.keys {
		if p == path || strings.HasPrefix(p, path+`\`) {
			below = append(below, p)
		}
	}
	slices.SortFunc(below, func(a, b string) int { return len(b) - len(a) })
	for _, p := range below {
		ops = append(ops, registry.ChangeOp{Kind: registry.KeyDeleted, Key: f.keys[p], Ancestors: f.ancestors(p), Path: p})
	}
	for _, p := range below {
		delete(f.keys, p)
	}
	return ops
}

func (f *forge) set(w []string) ([]registry.ChangeOp, error) {
	o := registry.ChangeOp{Kind: registry.ValueDeleted, Key: f.keys[w[0]], Ancestors: f.ancestors(w[0]), Path: w[0]}
	o.Value.Name = w[1]
	if old, ok := f.values[w[0]+"\x00"+w[1]]; ok {
		o.Old = &old
	}
	if len(w) > 2 {
		o.Kind = registry.ValueSet
		data := strings.Join(w[3:], " ")
		switch w[2] {
		case "sz":
			o.Value.Type, o.Value.Data = registry.TypeSZ, registry.EncodeSZ(data)
		case "cut":
			o.Value.Type, o.Value.Data = registry.TypeSZ, registry.EncodeSZ(data)[:2*len(data)]
		case "multi":
			o.Value.Type, o.Value.Data = registry.TypeMultiSZ, registry.EncodeMultiSZ(w[3:])
		case "dword":
			n, err := strconv.ParseUint(data, 0, 32)
			if err != nil {
				return nil, err
			}
			o.Value.Type, o.Value.Data = registry.TypeDWord, dwordBuffer(uint32(n))
		case "bin":
			o.Value.Type, o.Value.Data = registry.TypeBinary, []byte(data)
		}
		f.values[w[0]+"\x00"+w[1]] = o.Value
	}
	return []registry.ChangeOp{o}, nil
}

func (*forge) live(w []string) ([]registry.ChangeOp, error) {
	var state, owner uint32
	var seq uint64
	if _, err := fmt.Sscanf(strings.Join(w[2:], " "), "state=%d seq=%d owner=%d", &state, &seq, &owner); err != nil {
		return nil, err
	}
	v := registry.Value{Name: LiveGroupRecord + w[1], Data: encoded(failover.GroupLive{State: state, Sequence: seq, Owner: owner})}
	if w[0] == "resource" {
		v = registry.Value{Name: liveResourceRecord + w[1], Data: encoded(failover.ResourceLive{State: state, Sequence: seq})}
	}
	return []registry.ChangeOp{{Kind: registry.VolatileSet, Value: v}}, nil
}

// String formats an event as in the test files, omitting empty fields.
func (e *Event) String() string {
	s := fmt.Sprintf("%d/%#x", e.Type, e.V2)
	if e.V2 == 0 {
		s = "-"
	}
	if e.V1 != 0 {
		s += fmt.Sprintf(" v1=%#x/%d", e.V1, e.Sequence)
		if e.NameV1 != e.Name {
			s += fmt.Sprintf("/%s", e.NameV1)
		}
	}
	for _, f := range []struct{ name, value string }{{"id", e.ID}, {"parent", e.Parent}, {"name", e.Name}, {"kind", e.TypeName}} {
		if f.value != "" {
			s += fmt.Sprintf(" %s=%q", f.name, f.value)
		}
	}
	if e.Buffer != nil {
		s += " " + showBuffer(e.Buffer)
	}
	return s
}

// showBuffer formats strings and property lists readably.
func showBuffer(b []byte) string {
	if list, err := proplist.Parse(b); err == nil && len(list) > 0 && len(b) > 8 {
		var s []string
		for _, p := range list {
			s = append(s, fmt.Sprintf("%s=%x", p.Name, p.Values[0].Data))
		}
		return "{" + strings.Join(s, " ") + "}"
	}
	if n := len(b); n >= 4 && n%2 == 0 && b[n-1] == 0 && b[n-2] == 0 && b[1] == 0 && b[0] >= ' ' {
		return strings.ReplaceAll(fmt.Sprintf("%q", registry.DecodeMultiSZ(append(b[:n:n], 0, 0))), " ", " ")
	}
	return hex.EncodeToString(b)
}

// TestEvents runs changes of testdata/events through a mirror. All payloads of the specification
// must occur.
func TestEvents(t *testing.T) {
	t.Parallel()
	all, err := property.Load()
	if err != nil {
		t.Fatal(err)
	}
	seen := make(map[string]bool)
	datadriven.Walk(t, "testdata/events", func(t *testing.T, path string) {
		t.Helper()
		f, m := newForge(), newMirror(all)
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			t.Helper()
			c, err := f.change(d.Input)
			if err != nil {
				return err.Error()
			}
			events, _ := m.apply(c)
			var b strings.Builder
			for _, e := range events {
				seen[fmt.Sprintf("%d/%#x", e.Type, e.V2)] = true
				if e.Type == TypeRegistry && d.Cmd != "registry" {
					continue
				}
				b.WriteString(e.String() + "\n")
			}
			return b.String()
		})
	})
	for line := range strings.Lines(payloads) {
		var flag string
		var name string
		if _, err := fmt.Sscan(line, &flag, &name); err != nil {
			t.Fatal(err)
		}
		if !seen[flag] {
			t.Errorf("%s (%s) is not tested", name, flag)
		}
	}
}

// payloads lists the events for which the specification defines payloads, by object type, flag and
// name.
//
//go:embed testdata/payloads.txt
var payloads string

// A mirror that is loaded from the database equals one that saw every change. A port that opens
// late or on another node therefore gets the same events.
func TestMirrorLoads(t *testing.T) {
	t.Parallel()
	h, s := newHub(t)
	set := func(name string, data []byte) {
		succeed(t, s.Update(func(tx *registry.Tx) error { return tx.SetVolatile(name, data) }))
	}
	load := func() *mirror {
		m, _, err := h.load(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return m
	}
	followed, w := load(), h.db.Watch(0)
	rapid.Check(t, func(rt *rapid.T) {
		steps := rapid.SliceOfN(rapid.IntRange(0, 5), 1, 6).Draw(rt, "steps")
		for i, step := range steps {
			name := fmt.Sprintf("g%d-%d", i, step)
			switch step {
			case 0, 1:
				_, err := s.CreateGroup(schema.NewID(), schema.GroupTypeUnknown)
				succeed(t, err)
			case 2:
				set(schema.VolatileNetwork+someID(t, h, schema.ClassNetwork), []byte{byte(i % 4)})
			case 3:
				set(LiveGroupRecord+someID(t, h, schema.ClassGroup), encoded(failover.GroupLive{State: uint32(i), Sequence: uint64(i), Owner: 1}))
			case 4:
				succeed(t, s.Update(func(tx *registry.Tx) error {
					_, _, err := tx.CreateKey(registry.Root, name, nil)
					return err
				}))
			case 5:
				set(LiveGroupRecord+someID(t, h, schema.ClassGroup), nil)
			}
		}
		loaded := load()
		set("end of the steps", []byte{1})
		for over := false; !over; {
			change, err := w.Next(t.Context())
			if err != nil {
				rt.Fatal(err)
			}
			followed.apply(change)
			over = change.Ops[0].Kind == registry.VolatileSet && change.Ops[0].Value.Name == "end of the steps"
		}
		if a, b := followed.dump(), loaded.dump(); a != b {
			rt.Fatalf("followed:\n%s\nloaded:\n%s", a, b)
		}
	})
}

// someID is the id of the first object of a class.
func someID(t *testing.T, h *Hub, class schema.Class) (id string) {
	t.Helper()
	err := h.db.Local(func(tx *registry.Tx) error {
		all, err := schema.Objects(tx, class)
		if err == nil {
			id = all[0].ID
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return id
}

// dump formats the mirror's whole state.
func (m *mirror) dump() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%+v\nquorum %d %q\n", m.root, m.quorumKey, m.quorum)
	for class := range m.byID {
		for _, x := range m.objects(schema.Class(class)) {
			y := *x
			fmt.Fprintf(&b, "%+v\n", y)
		}
	}
	fmt.Fprintf(&b, "%v %v\n", m.containers, m.holders)
	return b.String()
}

// encoded encodes a volatile record.
func encoded(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return b
}

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newHub returns a hub on a new one-node database, and an administrator's session on it.
func newHub(t *testing.T) (*Hub, *admin.Session) {
	t.Helper()
	form := clusdb.FormOptions{Cluster: "DEMO", Node: "NODE1", Version: schema.Personas()[schema.DefaultPersona]}
	db := testnode.OpenNode(t, form)
	c, err := admin.New(admin.Config{DB: db, NodeName: form.Node, Logger: zerolog.Nop()})
	succeed(t, err)
	token, err := sd.NewToken("S-1-5-21-1-2-3-1000", "S-1-5-32-544")
	succeed(t, err)
	h := NewHub(db, c.Schemas(), func(err error) { t.Errorf("notifications have ended: %v", err) })
	return h, c.Session(t.Context(), admin.Caller{Token: token})
}

// If the last port closes while the hub recovers from lost changes, that is not an error, and new
// ports can be added.
func TestPortsEndInRecovery(t *testing.T) {
	t.Parallel()
	h, _ := newHub(t)
	ctx, stop := context.WithCancel(t.Context())
	stop()
	h.run(ctx, make(chan struct{}), nil, h.db.Watch(1)) // the changes before the database was opened are lost
	p := &Port{Version: 1}
	succeed(t, h.Add(t.Context(), p))
	p.Close()
}
