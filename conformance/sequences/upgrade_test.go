//go:build long

package sequences

import (
	"encoding/json"
	"errors"
	"fmt"
	"testing"

	"clusd/conformance/internal/rig"
	"clusd/conformance/nodes"
	"clusd/internal/testkit/sequence"
)

// cloneRelease is 0.2.0, the first release that has clones and witness stores.
const cloneRelease = "7c9540df"

// awaitingTakeover keeps a node off until the other one has the primary and the group g1. In a
// cluster of two nodes, that takes the vote of the witness.
type awaitingTakeover struct {
	*cluster
	t *testing.T
}

func (c awaitingTakeover) Do(a sequence.Action) error {
	if err := c.cluster.Do(a); err != nil || a.Verb != sequence.PowerOff {
		return err
	}
	return nodes.Poll(c.t.Context(), c.bound, func() error {
		if other := 3 - a.Nodes[0]; c.Find(sequence.Primary) != other || c.Find(sequence.Owner) != other {
			return fmt.Errorf("node %d has not taken over", other)
		}
		return nil
	})
}

func wantRelease(t *testing.T, m *rig.Member, want bool) {
	t.Helper()
	var status struct{ Program string }
	out, err := m.Clusd("", "status", "--output", "json")
	if err = errors.Join(err, json.Unmarshal([]byte(out), &status)); err != nil || (status.Program == cloneRelease) != want {
		t.Fatalf("%s runs clusd %s; expected the release %s: %t; %v", m.Name, status.Program, cloneRelease, want, err)
	}
}

// Two nodes with a promotable clone and a share as their witness are upgraded one by one. After
// each, the primary fails over in both directions. A reload must interrupt nothing.
func TestUpgradeWithCloneAndWitness(t *testing.T) {
	if err := nodes.Command("", "../compat/build-releases"); err != nil {
		t.Fatal(err)
	}
	const shape = "nodes=2 witness=store timing=standard: "
	for name, upgrade := range map[string]string{"reload": "reload %d; wait 2s", "restart": "stop %d; start same"} {
		t.Run(name, func(t *testing.T) {
			c := formWith(t, rig.Parse(t, shape).Shape, "../../.cache/bin/clusd-"+cloneRelease)
			play := func(steps string) {
				t.Helper()
				o, err := c.play(t.Context(), rig.Parse(t, shape+steps), awaitingTakeover{c, t})
				if err != nil {
					t.Fatalf("%s: %v\nthe logs are in %s", steps, err, nodes.Kept(t))
				}
				t.Logf("%s: %s", steps, o)
			}
			for i, m := range c.Members {
				wantRelease(t, m, true)
				if err := m.Install(nodes.Clusd()); err != nil {
					t.Fatal(err)
				}
				play(fmt.Sprintf(upgrade, i+1))
				wantRelease(t, m, false)
				for range 2 {
					// A replica may be promoted once the primary has outlived its start by the detection time.
					play("wait 7s; power-off primary; start same")
				}
			}
		})
	}
}
