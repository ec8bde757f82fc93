package main

import (
	"fmt"
	"strings"
	"testing"

	"clusd/internal/frontend/diagnosis"
	"clusd/opnums/client"
)

// The line about the next failure depends on the running nodes and the votes, and suggests a
// remedy.
func TestNextFailure(t *testing.T) {
	for nodes, want := range map[string]string{ // states in order, those that may not be lost with an exclamation mark
		"Up! Up Up":         "does not survive the loss of NODE1: see clusctl quorum",
		"Up Up Up":          "survives the loss of any one node",
		"Up!":               "does not survive the loss of its only active node: add nodes",
		"Up! Down":          "does not survive the loss of its only active node: start NODE2",
		"Up! Up!":           "does not survive the loss of a node: add a node or a witness",
		"Up! Up! Down Down": "does not survive the loss of a node: start NODE3, NODE4",
		"Up! Paused Down":   "does not survive the loss of NODE1: start NODE3",
		"Up Paused Paused":  "survives the loss of any one node, but nothing takes over the groups of NODE1: resume a node",
		"Down Down":         "no node is up",
	} {
		r := &report{Tables: map[string][]object{}}
		for i, word := range strings.Fields(nodes) {
			state, fatal := strings.CutSuffix(word, "!")
			name := fmt.Sprint("NODE", i+1)
			r.Tables[client.Nodes.Noun] = append(r.Tables[client.Nodes.Noun], object{Name: name, State: state})
			if state != "Down" {
				r.Survives = append(r.Survives, diagnosis.Survival{Node: name, OK: !fatal})
			}
		}
		if got := r.nextFailure(); got != want {
			t.Errorf("%s: %q, not %q", nodes, got, want)
		}
	}
}

// The status of 1,000 groups fits on one screen and includes the unhealthy groups.
func TestStatusFits(t *testing.T) {
	r := &report{Tables: map[string][]object{}}
	for i := range 1000 {
		r.note(client.Groups, object{fmt.Sprint("G", i), "Online", "NODE1"}, "")
	}
	for i := range 30 {
		r.note(client.Groups, object{fmt.Sprint("Bad", i), "Failed", "NODE1"}, "it rains")
	}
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

func TestUnsuspendableNote(t *testing.T) {
	const want = `cannot be suspended: "A" because of "a", "B" because of "b", "C" because of "c", and 2 more (`
	if got := diagnosis.UnsuspendableNote(map[string]string{"E": "e", "D": "d", "C": "c", "B": "b", "A": "a"}); !strings.HasPrefix(got, want) {
		t.Errorf("got %s, want %s", got, want)
	}
}

// status and top name what is in maintenance mode.
func TestMaintenanceShown(t *testing.T) {
	m := client.Maintenance{Cluster: true, Groups: []string{"My Shop"}, Resources: strings.Fields("a b c d e f g h i j k web")}
	problems := strings.Join(maintenanceProblems(m), "\n")
	var top strings.Builder
	(&load{maintenance: m, nodes: &table{}, groups: []topGroup{
		{name: "My Shop", state: "Online", resources: []client.ResourceInfo{{Name: "web", State: 2}, {Name: "db", State: 2}}},
	}}).text(&screen{Writer: &top}, 0)
	for text, wanted := range map[string][]string{
		problems:     {"clusctl cluster maintenance off", "clusctl group maintenance 'My Shop' off", `resources "a", "b", `, `"j" and 2 more are in maintenance mode`},
		top.String(): {", in maintenance mode\n", "My Shop*", "web+* db+\n"},
	} {
		for _, want := range wanted {
			if !strings.Contains(text, want) {
				t.Errorf("no %q in\n%s", want, text)
			}
		}
	}
	if list := maintenanceProblems(client.Maintenance{}); list != nil {
		t.Errorf("problems without maintenance: %q", list)
	}
}
