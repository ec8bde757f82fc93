package admin

import (
	"context"
	"errors"
	"strings"
	"testing"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/clones"
	"clusd/internal/api/control"
	"clusd/internal/api/topology"
	"clusd/opnums/property"
	"clusd/opnums/proplist"
)

// recordingEngine accepts every request, and records its caller in the history as the engine does.
type recordingEngine struct {
	NoEngine
	cluster *Cluster
}

func (e recordingEngine) Do(ctx context.Context, who registry.Who, _ failover.Request) (uint32, error) {
	return 0, e.cluster.db.Update(ctx, who, func(tx *registry.Tx) error { return tx.Asked(registry.Root) })
}

func oneProperty(name string, syntax proplist.Syntax, data []byte) []proplist.Property {
	return []proplist.Property{{Name: name, Values: []proplist.Value{{Syntax: syntax, Data: data}}}}
}

// The history says what each operation was asked to do.
func TestActions(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.engine = recordingEngine{cluster: c}
	s := sessionOf(t, c, administrators)
	db, web := newGroup(t, s, "DB"), newGroup(t, s, "Web")
	app, disk := newResource(t, s, web, "app"), newResource(t, s, web, "disk")
	node, err := s.Open(schema.ClassNode, "NODE1", LevelAll)
	succeed(t, err)
	maintain := func(o Object, mode uint32) error {
		_, failed := s.Control(ControlRequest{Target: o, Code: uint32(ControlObject(o.Class))<<24 | control.SetMaintenance, Input: registry.EncodeDWord(mode)})
		return failed
	}
	threshold := oneProperty("FailoverThreshold", proplist.SyntaxDWord, registry.EncodeDWord(0))
	password := oneProperty("password", proplist.SyntaxSZ, registry.EncodeSZ("hunter2"))
	rule := topology.RuleEdit{Verb: topology.Create, Name: "apart", Type: topology.DifferentNode, Enabled: new(false)}
	for _, step := range []struct {
		want string
		do   func() error
	}{
		{"cluster maintenance on", func() error { return maintain(Object{}, 1) }},
		{"cluster maintenance off", func() error { return maintain(Object{}, 0) }},
		{"group Web maintenance on", func() error { return maintain(web, 1) }},
		{"resource app maintenance off", func() error { return maintain(app, 0) }},
		{"group Web offline", func() error { return s.OfflineGroup(web, Action{}) }},
		{"move group Web to node NODE1", func() error { return s.MoveGroupTo(web, node, Action{}) }},
		{"drain node NODE1", func() error { return s.DrainNode(node, 0) }},
		{"renamed DB to DB2", func() error { return s.Rename(db, "DB2") }},
		{"group Web set FailoverThreshold=0", func() error { return s.SetProperties(web, property.Common, threshold) }},
		{"resource app set password", func() error { return s.SetProperties(app, property.Private, password) }},
		{"add dependency of resource app on resource disk", func() error { return s.AddDependency(app, disk) }},
		{"set preferred owners of group Web to NODE1", func() error { return s.SetPreferredOwners(web, []string{node.ID}) }},
		{"group DB2 set FailoverThreshold=0; renamed DB2 to DB3", func() error {
			return s.Atomically(func() error { return errors.Join(s.SetProperties(db, property.Common, threshold), s.Rename(db, "DB3")) })
		}},
		{"delete group DB3", func() error { return s.DeleteGroup(db, false) }},
		{"create affinity rule apart (enabled off, " + rule.Type.String() + ")", func() error {
			return s.ChangeTopology(topology.Change{Rules: []topology.RuleEdit{rule}})
		}},
		{"create clone agent", func() error {
			return s.ChangeClone(clones.Change{Verb: clones.Create, Name: "agent", Type: "Generic Application"})
		}},
		{"clone agent online", func() error { return s.ChangeClone(clones.Change{Verb: clones.BringOnline, Name: "agent"}) }},
	} {
		if err = step.do(); err != nil {
			t.Errorf("%s: %v", step.want, err)
			continue
		}
		events, failed := c.db.History(t.Context(), registry.HistoryFilter{Who: "tester"}, 1)
		succeed(t, failed)
		if _, got := events[0].Who.CutAction(); got != step.want {
			t.Errorf("got %q, want %q", got, step.want)
		}
	}
}

// Every code that changes something has an action, and none shows the credentials in its input.
func TestControlActionsHideSecrets(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	const secret = "hunter2"
	inputs := [][]byte{
		proplist.Append(nil, oneProperty("password", proplist.SyntaxSZ, registry.EncodeSZ(secret))),
		[]byte(`{"type":"Cloud Witness","properties":{"PrimaryKey":"` + secret + `"}}`),
	}
	for class, rows := range c.controls.rows {
		for code := range rows {
			for _, in := range inputs {
				s := sessionOf(t, c, administrators)
				s.AskControl(ControlRequest{Target: Object{Class: schema.Class(class), ID: "x"}, Code: code, Input: in})
				if code&ControlModifies != 0 && s.Asked() == "" || strings.Contains(s.Asked(), secret) {
					t.Errorf("code %#x: %q", code, s.Asked())
				}
			}
		}
	}
}

func FuzzControlActions(f *testing.F) {
	f.Add(proplist.Append(nil, oneProperty("AccountSID", proplist.SyntaxSZ, registry.EncodeSZ("S-1-1-0"))))
	f.Add([]byte(`{"verb":"update","nodes":[],"rules":[{"groups":[]}],"domains":[{}],"objects":[{}]}`))
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, in []byte) {
		for code, describe := range controlActions {
			if describe("cluster", in) == "" {
				t.Errorf("code %#x has no action", code)
			}
		}
	})
}
