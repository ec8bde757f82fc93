package rig

import (
	"strings"
	"testing"

	"clusd/internal/testkit/sequence"
)

func TestCheckVoters(t *testing.T) {
	shape := sequence.Shape{Nodes: 2, Witness: sequence.StoreWitness}
	for want, damage := range map[string]func(list []status) []status{
		"":                      func(list []status) []status { return list },
		"only 1 of 2 nodes":     func(list []status) []status { return list[:1] },
		"B counts 2 of 3":       func(list []status) []status { list[1].Copies[0].Serving = false; return list },
		"A counts 2 of 3":       func(list []status) []status { list[0].Copies[2].State = "down"; return list },
		"as up, and 2 of 3 vot": func(list []status) []status { list[0].Copies[2].Vote = false; return list },
		"Active:false":          func(list []status) []status { list[1].Active = false; return list },
	} {
		var list []status
		for _, name := range []string{"A", "B"} {
			node := replicaStatus{State: "up", Serving: true, Vote: true}
			list = append(list, status{Node: name, Active: true, Copies: []replicaStatus{node, node, {State: "up", Vote: true, Witness: true}}})
		}
		if err := checkVoters(shape, damage(list)); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
