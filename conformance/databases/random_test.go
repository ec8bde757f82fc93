//go:build long

package databases

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/conformance/internal/rig"
	"clusd/conformance/nodes"
)

// TestRandom runs the sequences that SEED, SOAK and SEQUENCE select, against each database.
func TestRandom(t *testing.T) {
	for _, agent := range slices.Sorted(maps.Keys(tenants)) {
		t.Run(agent, func(t *testing.T) { suiteOf(t, tenants[agent]).PlayRandom(t) })
	}
}

// The checks notice a second primary and lost writes, which the test causes behind clusd's back.
func TestChecksFail(t *testing.T) {
	for agent, split := range map[string]func(*arena) error{
		"redis": func(a *arena) error {
			return errors.Join(a.s.c.run(a.s.primary, redisCLI+"SPOP numbers"), a.s.c.run(a.s.standbys[0], redisCLI+"REPLICAOF NO ONE"))
		},
		"galera": func(a *arena) error {
			n := a.s.c.Nodes[2]
			return errors.Join(a.s.c.run(n, `mariadb -e "SET GLOBAL wsrep_provider_options='pc.ignore_quorum=true;pc.ignore_sb=true'"`),
				n.Host.Drop("tcp dport 4567"), n.Host.Drop("tcp sport 4567"))
		},
	} {
		t.Run(agent, func(t *testing.T) {
			a := newArena(t, rig.Parse(t, "nodes=3 timing=standard:").Shape, tenants[agent], &tally{})
			if err := errors.Join(a.checkPrimaries(), a.checkWrites(), split(a)); err != nil {
				t.Fatal(err)
			}
			nodes.Wait(t, func() error {
				if time.Sleep(watchPause); a.checkPrimaries() == nil {
					return errors.New("no second primary was noticed")
				}
				return nil
			})
			if err := a.checkWrites(); err == nil || !strings.Contains(err.Error(), "acknowledged writes") {
				t.Errorf("no lost write was noticed: %v", err)
			}
		})
	}
}
