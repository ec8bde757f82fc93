package engine

import (
	"slices"
	"strings"
	"testing"

	"clusd/failover"
	"clusd/internal/api/health"
)

// A stored clone of a refused agent is one problem, and an untested agent is none.
func TestHealthOfAgents(t *testing.T) {
	c := &failover.Config{
		Clones: map[string]*failover.CloneConfig{"mq": {Name: "MQ"}, "own": {Name: "own", PromotedMax: 1}, "st": {Name: "st", PromotedMax: 1}},
		Resources: map[string]*failover.ResourceConfig{
			"1": {Name: "MQ-N1", Type: "ocf:heartbeat:rabbitmq-cluster", Clone: "mq"},
			"2": {Name: "MQ-N2", Type: "ocf:heartbeat:rabbitmq-cluster", Clone: "mq"},
			"3": {Name: "own-N1", Type: "ocf:site:own", Clone: "own"},
			"4": {Name: "st-N1", Type: "ocf:heartbeat:Stateful", Clone: "st"},
			"5": {Name: "vm", Type: "ocf:heartbeat:Xen"},
			"6": {Name: "web", Type: "ocf:heartbeat:nginx"},
		},
	}
	r := health.Assess(health.Snapshot{Agents: agentUses(c)})
	problems, notes := health.Lines(r.Problems), health.Lines(r.Notes)
	if !slices.EqualFunc(problems, []string{`refused agent: ocf:heartbeat:rabbitmq-cluster of "MQ" (each start deletes`}, strings.HasPrefix) ||
		!slices.EqualFunc(notes, []string{`untested agent: ocf:heartbeat:Xen of "vm"`, `untested agent: ocf:site:own of "own"`}, strings.HasPrefix) {
		t.Errorf("problems %q, notes %q", problems, notes)
	}
}
