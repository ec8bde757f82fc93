package httpapi

import (
	"errors"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/timing"
	"clusd/opnums/admin"
)

// clusterTiming is the schema Timing.
type clusterTiming struct {
	Current  *timingChoice  `json:"current,omitempty"` // nil if a client has stored invalid values
	Profiles []timingChoice `json:"profiles"`
}

// timingChoice is the schema TimingChoice.
type timingChoice struct {
	timing.Effect
	Properties map[string]uint32 `json:"properties"`
}

func newTimingChoice(v timing.Values, cross bool, nodes int) (timingChoice, error) {
	effect, err := v.Effect(cross, nodes)
	choice := timingChoice{effect, map[string]uint32{}}
	for _, p := range v.Properties() {
		choice.Properties[p.Name] = *p.Value
	}
	return choice, err
}

// getTiming reports the heartbeat settings, and what each profile would mean for this cluster.
func getTiming(c *call, _ admin.Named) (any, error) {
	var stored schema.Heartbeat
	var cross bool
	var nodes []schema.Node
	err := c.View(func(tx *registry.Tx) (failed error) {
		if nodes, failed = schema.Nodes(tx); failed != nil {
			return failed
		}
		if stored, failed = schema.ReadHeartbeat(tx); failed == nil {
			cross, failed = schema.CrossesSubnets(tx)
		}
		return failed
	})
	if err != nil {
		return nil, err
	}
	var out clusterTiming
	if current, invalid := newTimingChoice(timing.Values(stored), cross, len(nodes)); invalid == nil {
		out.Current = &current
	}
	for _, name := range timing.Names() {
		v, unknown := timing.Profile(name)
		choice, invalid := newTimingChoice(v, cross, len(nodes))
		if err = errors.Join(unknown, invalid); err != nil {
			return nil, err
		}
		out.Profiles = append(out.Profiles, choice)
	}
	return out, nil
}

func setTiming(c *call, _ admin.Named) (any, error) {
	var in struct{ Profile string }
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	return outcomeOf(c.SetTiming(in.Profile))
}
