package detect

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// TestKeysNext requests rotations and replaces nodes while nodes learn key versions late and in any
// order. Every active node must be able to decrypt every other, and every rotation must finish.
func TestKeysNext(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		nodes := []uint32{1, 2, 3}
		var k Keys
		has := map[uint32]Keys{}
		now, made := time.Duration(0), byte(0)
		step := func() {
			var known []uint64
			for _, n := range nodes {
				known = append(known, has[n].Version)
			}
			made++
			k, _ = k.Next(now, nodes, known, testKey(made))
		}
		step()
		for _, n := range nodes {
			has[n] = k
		}
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			now += time.Duration(rapid.IntRange(0, 48).Draw(t, "hours")) * time.Hour
			switch rapid.IntRange(0, 9).Draw(t, "what") {
			case 0:
				k.Wanted = true
			case 1: // replace the last node
				nodes = append(slices.Clone(nodes[:2]), nodes[2]+1)
				has[nodes[2]] = k // a node reads the keys before it sends anything
			case 2, 3, 4:
				step()
			default:
				has[rapid.SampledFrom(nodes).Draw(t, "learns")] = k
			}
			for _, a := range nodes {
				for _, b := range nodes {
					if !slices.ContainsFunc(has[b].Keys, func(x []byte) bool { return bytes.Equal(x, has[a].Keys[0]) }) {
						t.Fatalf("node %d cannot open what node %d seals: versions %d and %d of %d", b, a, has[b].Version, has[a].Version, k.Version)
					}
				}
			}
		}
		for range 8 { // all nodes catch up
			for _, n := range nodes {
				has[n] = k
			}
			step()
		}
		if k.Step != KeyStable || len(k.Keys) != 1 || k.Wanted || !slices.Equal(k.Nodes, nodes) {
			t.Fatalf("rotation did not finish: %+v", k)
		}
	})
}

func TestKeyLife(t *testing.T) {
	k := Keys{Version: 1, Keys: [][]byte{testKey(1)}, Nodes: []uint32{1}}
	if _, changed := k.Next(KeyLife, []uint32{1}, []uint64{1}, testKey(2)); changed {
		t.Error("the key changed too early")
	}
	if n, changed := k.Next(KeyLife+1, []uint32{1}, []uint64{1}, testKey(2)); !changed || n.Step != KeyAnnounced {
		t.Errorf("the key did not change when it was due: %+v", n)
	}
}
