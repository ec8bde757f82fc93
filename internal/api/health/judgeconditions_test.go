package health

import (
	"slices"
	"strings"
	"testing"
)

// report gives some nodes, by number, a condition.
func (s *Snapshot) report(c Condition, nodes ...int) {
	c.Text, c.Cause, c.Advice = "TEXT", "CAUSE", "ADVICE"
	for _, n := range nodes {
		s.Nodes[n-1].Conditions = append(s.Nodes[n-1].Conditions, c)
	}
}

func TestConditions(t *testing.T) {
	for name, c := range map[string]struct {
		change func(s *Snapshot)
		want   []string
	}{
		"on two nodes": {
			func(s *Snapshot) { s.report(Condition{Kind: BackupFailing}, 1, 3, 3) },
			[]string{"backup-failing warning +backup-failing: TEXT on N1, N3: CAUSE; ADVICE"},
		},
		"about a node on a network": {
			func(s *Snapshot) { s.report(Condition{Kind: PacketLoss, Peer: 2, Network: "Net"}, 1, 3) },
			[]string{`packet-loss warning: node "N2" TEXT on network "Net": seen by N1, N3: CAUSE; ADVICE`},
		},
		"about an evicted node": {func(s *Snapshot) { s.report(Condition{Kind: PacketLoss, Peer: 9}, 1) }, nil},
		"of a later release":    {func(s *Snapshot) { s.report(Condition{Kind: "new"}, 1) }, []string{"other warning: TEXT on N1"}},
		"why a node is Down": {func(s *Snapshot) {
			s.loseN3()
			s.report(Condition{Kind: NodeTooOld, Peer: 3}, 1)
		}, []string{`node-too-old warning +node-down +instance-offline: node "N3" TEXT: seen by N1: CAUSE; node "N3" is Down; group "pg-N3" waits for it; ADVICE`}},
		"a dead node accepts no connections": {func(s *Snapshot) {
			s.Nodes[2].State, s.Nodes[2].Unreachable = "Down", true
			s.report(Condition{Kind: ConnectionsBlocked, Peer: 3}, 1)
		}, []string{"node-down"}},
		"one cause": {func(s *Snapshot) {
			s.report(Condition{Kind: OutOfFiles}, 2)
			s.report(Condition{Kind: TaskFailing}, 2)
			s.report(Condition{Kind: ConnectionsBlocked, Peer: 2}, 1)
		}, []string{"out-of-files critical: TEXT on N2"}},
		"why a network is Down": {func(s *Snapshot) {
			s.Networks[0].State, s.Interfaces[0].State = "Down", "Failed"
			s.report(Condition{Kind: UDPBlocked, Network: "Net"}, 1)
		}, []string{`udp-blocked warning +network-failed +interface-failed: network "Net" TEXT`}},
		"why quorum is lost": {func(s *Snapshot) {
			s.NoQuorum, s.Nodes[1].Unreachable = true, true
			s.report(Condition{Kind: WrongClock}, 1)
		}, []string{"no-quorum critical: no quorum on N1: it cannot reach N2; TEXT on N1; ADVICE; see the manual", "clock-wrong"}},
	} {
		s := healthy()
		c.change(s)
		if got := problemLines(Assess(*s)); !slices.EqualFunc(got, c.want, strings.HasPrefix) {
			t.Errorf("%s:\n got %q\nwant %q", name, got, c.want)
		}
	}
}

// The loss of the faulty node itself stays harmless.
func TestOutlookRestsOnConditions(t *testing.T) {
	for c, want := range map[Condition][3]bool{
		{Kind: BackupFailing}:                    {true, true, true},
		{Kind: SlowDisk}:                         {true, false, false},
		{Kind: ConnectionsBlocked, Peer: 2}:      {false, true, false},
		{Kind: LargePacketsLost, Network: "Net"}: {false, false, false},
	} {
		s := healthy()
		s.Losses = []Loss{{Node: "N1"}, {Node: "N2"}, {Node: "N3"}}
		s.report(c, 1)
		r := Assess(*s)
		if got := [3]bool{r.Survives[0].Known, r.Survives[1].Known, r.Survives[2].Known}; got != want || r.SurvivesAny == slices.Contains(want[:], false) {
			t.Errorf("%s: known %v, want %v: %s", c.Kind, got, want, r.NextFailure)
		}
	}
}
