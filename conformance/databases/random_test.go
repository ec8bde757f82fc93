//go:build long

package databases

import (
	"errors"
	"fmt"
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

// regressions are the steps that have lost data or availability, or that random ones rarely reach.
var regressions = map[string][]string{
	// Only NODE1 and NODE2 have the last commits.
	"pgsqlms": {"switchover 1; wait 25s; cut-link 1,3; wait 1s; offline g2; wait 2s; power-off 1; wait 20s"},
	"pgsql":   {"power-off all"},
	// NODE3 returns first, without the last writes.
	"redis": {"power-off 3; wait 7s; power-off all; start 3; wait 2s; start 1; wait 10s"},
	// No server is left. Then the first two to return wait for the one with the last commits.
	"galera": {"fail g1; fail g2; fail g3", "stop 3; wait 5s; power-off all; start 3; start 2; wait 15s"},
}

func TestRegressions(t *testing.T) {
	for _, agent := range slices.Sorted(maps.Keys(regressions)) {
		t.Run(agent, func(t *testing.T) {
			var trials []rig.Trial
			for i, steps := range regressions[agent] {
				trials = append(trials, rig.Trial{Name: fmt.Sprint("regression", i+1), Sequence: rig.Parse(t, "nodes=3 timing=standard: "+steps)})
			}
			suiteOf(t, tenants[agent]).Play(t, trials)
		})
	}
}

// The checks notice a second primary and lost writes, which the test causes behind clusd's back.
func TestChecksFail(t *testing.T) {
	for agent, split := range map[string]func(*arena) error{
		"redis": func(a *arena) error {
			remove := fmt.Sprint("SREM numbers ", a.s.acknowledged.Since(time.Time{})[0].Value)
			return errors.Join(a.s.c.run(a.s.primary, redisCLI+remove), a.s.c.run(a.s.standbys[0], redisCLI+"REPLICAOF NO ONE"))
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
