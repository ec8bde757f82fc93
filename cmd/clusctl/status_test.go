package main

import (
	"fmt"
	"strings"
	"testing"

	"clusd/internal/api/health"
	"clusd/internal/frontend/exit"
	"clusd/opnums/client"
	"clusd/opnums/wire"
)

// A server without clusd's control codes is judged by the same rules, and promises only quorum.
func TestStatusOfAnotherServer(t *testing.T) {
	const down, offline, failed, invalidFunction = 1, 1, 2, 1
	s := &server{answers: []any{
		func(in wire.CreateEnumIn) wire.CreateEnumOut {
			if in.Type != 1 {
				return wire.CreateEnumOut{Enum: &wire.EnumList{}}
			}
			return wire.CreateEnumOut{Enum: &wire.EnumList{Count: 1, Entries: []wire.EnumEntry{{Type: 1, Name: "NODE1"}}}}
		},
		wire.GetNodeStateOut{State: down},
		wire.ClusterControlOut{Status: invalidFunction},
		wire.CreateGroupResourceEnumOut{Enum: &wire.EnumList{Count: 1, Entries: []wire.EnumEntry{{Type: 1, Name: "app"}}}},
		wire.CreateGroupEnumOut{List: &wire.GroupEnumList{Count: 2, Entries: []wire.GroupEnumEntry{
			{Name: "Shop", ID: "1", State: offline, Owner: "NODE1"}, {Name: "Till", ID: "2", State: failed, Owner: "NODE1"},
		}}},
	}}
	out, err := clusctl(t, s.start(t), "status")
	for _, want := range []string{": 2 problems", `node "NODE1" is Down: group "Shop" waits for it`, `group "Till" is Failed`} {
		if exit.Code(err) != exit.Unhealthy || !strings.Contains(out, want) || strings.Contains(out, "group online") {
			t.Errorf("no %q, or advice that cannot help: %v\n%s", want, err, out)
		}
	}
}

// The status of 1,000 groups fits on one screen and includes the unhealthy groups.
func TestStatusFits(t *testing.T) {
	r, s := &report{}, &health.Snapshot{}
	for i := range 1030 {
		g := health.Group{ID: fmt.Sprint(i), Name: fmt.Sprint("G", i), State: "Online", Owner: "NODE1"}
		if i >= 1000 {
			g.Name, g.State, g.Waits, g.Startable = fmt.Sprint("Bad", i-1000), "Failed", "it rains", true
		}
		s.Groups = append(s.Groups, g)
	}
	r.fill(s, new(health.Assess(*s)))
	for wide, limit := range map[bool]int{false: 60, true: 1100} {
		var out strings.Builder
		r.text(&screen{Writer: &out}, wide)
		lines := strings.Count(out.String(), "\n")
		if lines > limit || wide && lines < 1000 || !strings.Contains(out.String(), "\nBad0  ") {
			t.Errorf("wide %t: %d lines\n%s", wide, lines, &out)
		}
		if !strings.Contains(out.String(), `! group "Bad0" is Failed: it rains; fix that, then: clusctl group online Bad0`) {
			t.Errorf("the trouble is not named:\n%s", &out)
		}
	}
}

// status and top name what is in maintenance mode.
func TestMaintenanceShown(t *testing.T) {
	m := client.Maintenance{Cluster: true, Groups: []string{"My Shop"}, Resources: strings.Fields("a b c d e f g h i j k web")}
	var s health.Snapshot
	s.Groups = []health.Group{{Name: "My Shop", State: "Online"}}
	addMaintenance(&s, m)
	problems := strings.Join(health.Lines(health.Assess(s).Problems), "\n")
	var top strings.Builder
	(&load{maintenance: m, nodes: &table{}, groups: []topGroup{
		{name: "My Shop", state: "Online", resources: []client.ResourceInfo{{Name: "web", State: 2}, {Name: "db", State: 2}}},
	}}).text(&screen{Writer: &top}, 0)
	for text, wanted := range map[string][]string{
		problems:     {"clusctl cluster maintenance off", "clusctl group maintenance 'My Shop' off", "clusctl resource maintenance web off"},
		top.String(): {", in maintenance mode\n", "My Shop*", "web+* db+\n"},
	} {
		for _, want := range wanted {
			if !strings.Contains(text, want) {
				t.Errorf("no %q in\n%s", want, text)
			}
		}
	}
}
