package main

import (
	"fmt"
	"strings"
	"testing"

	"clusd/internal/api/health"
	"clusd/opnums/client"
)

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
