package detect

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"pgregory.net/rapid"
)

func TestStates(t *testing.T) {
	datadriven.Walk(t, filepath.Join("testdata", "states"), func(t *testing.T, path string) {
		t.Helper()
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			t.Helper()
			affected := "a"
			lost := make(map[Lost]bool)
			for _, a := range d.CmdArgs {
				if a.Key == "network" {
					affected = a.Vals[0]
				}
			}
			for _, a := range d.CmdArgs {
				for _, v := range a.Vals {
					if own, peer, ok := strings.Cut(v, "-"); ok && a.Key == "lost" {
						lost[Lost{affected + own, affected + peer}] = true
					}
				}
			}
			var list []Interface
			var networks []string
			for line := range strings.Lines(d.Input) {
				name, nodes, _ := strings.Cut(strings.TrimSpace(line), ":")
				networks = append(networks, name)
				for _, n := range strings.Fields(nodes) {
					id, word, _ := strings.Cut(n, "-")
					list = append(list, Interface{ID: name + id, Network: name, Active: word != "away", Broken: word == "broken"})
				}
			}
			states := States(list, lost)
			var out strings.Builder
			for _, n := range networks {
				var of []InterfaceState
				var texts []string
				for _, i := range list {
					if i.Network == n {
						of = append(of, states[i.ID])
						texts = append(texts, i.ID+"="+states[i.ID].String())
					}
				}
				fmt.Fprintf(&out, "%s %s %v\n", n, StateOfNetwork(of).String(), texts)
			}
			return out.String()
		})
	})
}

// TestStatesMatchSpecification checks the definition of each state on random connectivity.
func TestStatesMatchSpecification(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var list []Interface
		for i := range rapid.IntRange(1, 6).Draw(t, "interfaces") {
			list = append(list, Interface{
				ID: fmt.Sprint(i), Network: "n", Active: rapid.IntRange(0, 4).Draw(t, "active") > 0, Broken: rapid.IntRange(0, 4).Draw(t, "broken") == 0,
			})
		}
		lost := make(map[Lost]bool)
		for _, a := range list {
			for _, b := range list {
				if a.ID != b.ID && rapid.IntRange(0, 2).Draw(t, "lost") == 0 {
					lost[Lost{a.ID, b.ID}] = true
				}
			}
		}
		talks := func(a, b string) bool { return !lost[Lost{a, b}] && !lost[Lost{b, a}] }
		states := States(list, lost)
		var all []InterfaceState
		up := 0
		for _, a := range list {
			s := states[a.ID]
			all = append(all, s)
			counted, reached, candidates := 0, 0, 0
			for _, b := range list {
				if b.ID == a.ID || !b.Active || b.Broken {
					continue
				}
				candidates++
				if talks(a.ID, b.ID) {
					reached++
				}
				if states[b.ID] != InterfaceFailed && !talks(a.ID, b.ID) {
					counted++
				}
			}
			ok := false
			switch s {
			case InterfaceUnavailable:
				ok = !a.Active
			case InterfaceFailed:
				ok = a.Active && (a.Broken || candidates > 0 && reached == 0)
			case InterfaceUnreachable:
				ok = a.Active && counted > 0
			case InterfaceUp:
				ok = a.Active && counted == 0
				up++
			}
			if !ok {
				t.Fatalf("interface %s is %s", a.ID, s.String())
			}
		}
		switch n := StateOfNetwork(all); n {
		case NetworkUp, NetworkPartitioned:
			if up == 0 {
				t.Fatalf("network is %s", n.String())
			}
		case NetworkDown, NetworkUnavailable:
			if up > 0 {
				t.Fatalf("network is %s", n.String())
			}
		}
	})
}
