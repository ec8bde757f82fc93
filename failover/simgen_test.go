package failover

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"
)

func pick[T any](r *rand.Rand, list ...T) T { return list[r.IntN(len(list))] }

// randomConfig returns a cluster of two to four nodes whose groups use all failover properties.
func (w *world) randomConfig() *Config {
	r := w.r
	c := &Config{
		Cluster: DefaultCluster(), Nodes: map[uint32]*NodeConfig{}, Groups: map[string]*GroupConfig{},
		Resources: map[string]*ResourceConfig{}, Sets: map[string]*SetConfig{}, Rules: map[string]*RuleConfig{},
	}
	c.Cluster.GroupWaitDelay = pick[uint32](r, 0, 30, 120)
	c.Cluster.GroupDependencyTimeout = pick[uint32](r, 10, 600)
	c.Cluster.Chains = r.IntN(4) > 0
	c.Cluster.EnforcedAntiAffinity = r.IntN(4) == 0
	c.Cluster.UnfencedDiskTakeover = r.IntN(4) == 0
	for n := range uint32(2 + r.IntN(3)) {
		c.Nodes[n+1] = &NodeConfig{Name: fmt.Sprintf("n%d", n+1), FaultDomain: pick(r, "", "a", "b"), Site: pick(r, "", "a", "b")}
	}
	for i := range 1 + r.IntN(4) {
		id := fmt.Sprintf("G%d", i)
		g := DefaultGroup()
		g.Name = id
		c.Groups[id] = &g
		for range 4 {
			w.changeGroup(c, &g)
		}
		w.randomResources(c, id, 1+r.IntN(4))
		g.WaitForPowerOff = (i+len(c.Resources))%3 == 0
	}
	if len(c.Groups) > 1 && r.IntN(2) == 0 {
		set := DefaultSet()
		set.Name, set.Groups = "S", []string{"G0"}
		set.StartupSetting, set.StartupDelay = pick(r, SetDelay, SetOnline, SetHeartbeat, SetReady), pick[uint32](r, 0, 20)
		set.ReadyDelay = pick[uint32](r, 0, 0, 30)
		set.Global = r.IntN(2) == 0
		c.Sets["S"] = &set
		c.Groups["G1"].DependsOnSet = "S"
	}
	if len(c.Groups) > 2 && r.IntN(2) == 0 {
		c.Groups["G2"].DependsOn = []string{"G1"}
	}
	if len(c.Groups) > 1 && r.IntN(3) == 0 {
		c.Rules["R"] = &RuleConfig{Type: uint32(1 + r.IntN(4)), Groups: []string{"G0", "G1"}, Enabled: true}
	}
	if r.IntN(3) == 0 {
		c.Cluster.QuorumResource = "G0r0"
	}
	return c
}

func (w *world) randomResources(c *Config, g string, n int) {
	for i := range n {
		d := DefaultResource()
		d.Name, d.Group = fmt.Sprintf("%sr%d", g, i), g
		d.PendingTimeout = pick[uint32](w.r, 5_000, 20_000, 60_000)
		for j := range i {
			switch w.r.IntN(4) {
			case 0:
				d.Providers = append(d.Providers, []string{fmt.Sprintf("%sr%d", g, j)})
			case 1:
				if k := w.r.IntN(i); k != j && len(d.Providers) == 0 {
					d.Providers = append(d.Providers, []string{fmt.Sprintf("%sr%d", g, j), fmt.Sprintf("%sr%d", g, k)})
				}
			}
		}
		c.Resources[d.Name] = &d
		w.changeResource(c, &d)
		w.changeResource(c, &d)
	}
}

func (w *world) changeGroup(c *Config, g *GroupConfig) {
	r := w.r
	switch r.IntN(8) {
	case 0:
		g.Priority = pick[uint32](r, 0, 1000, 2000, 3000)
	case 1:
		g.PreferredOwners = w.someNodes(c)
	case 2:
		g.FailoverThreshold = pick[uint32](r, 0, 1, 2, 5, Infinite)
	case 3:
		g.FailoverPeriod = pick[uint32](r, 1, 6)
	case 4:
		g.AutoFailback = r.IntN(3) > 0
		g.FailbackWindowStart, g.FailbackWindowEnd = pick[uint32](r, Infinite, 22, 3), pick[uint32](r, Infinite, 2, 5)
	case 5:
		g.AntiAffinity = pick(r, nil, []string{"x"})
		g.PreferredSites = pick(r, nil, []string{"a"}, []string{"b", "a"})
	case 6:
		g.StartDelay = pick[uint32](r, 0, 5000)
	case 7:
		g.ColdStart = pick[uint32](r, 0, 0, 1, 2)
		g.LockedFromMoving = r.IntN(8) == 0
	}
}

func (w *world) changeResource(c *Config, d *ResourceConfig) {
	r := w.r
	switch r.IntN(6) {
	case 0:
		d.RestartAction = pick[uint32](r, 0, 1, 2, 2)
	case 1:
		d.RestartThreshold = pick[uint32](r, 0, 1, 3)
		d.KeepTrying = pick(r, KeepTryingNever, KeepTryingAlways, KeepTryingAlways, KeepTryingAuto)
	case 2:
		d.RestartPeriod, d.RestartDelay = pick[uint32](r, 60_000, 900_000, Infinite), pick[uint32](r, 0, 500, 5000)
	case 3:
		d.RetryPeriodOnFailure, d.RepeatRetry = pick[uint32](r, 0, 3000, 60_000, 3_600_000, Infinite), r.IntN(2) == 0
	case 4:
		if r.IntN(3) == 0 {
			d.PossibleOwners = w.someNodes(c)
		} else {
			d.PossibleOwners = nil
		}
	case 5:
		d.EmbeddedFailureAction = uint32(r.IntN(3))
	}
}

// someNodes returns a shuffled, non-empty subset of the nodes.
func (w *world) someNodes(c *Config) []uint32 {
	nodes := slices.Sorted(maps.Keys(c.Nodes))
	w.r.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	return nodes[:1+w.r.IntN(len(nodes))]
}

func (w *world) changeConfig() {
	c := w.s.Config.clone()
	groups, resources := sortedKeys(c.Groups), sortedKeys(c.Resources)
	switch w.r.IntN(8) {
	case 0:
		c.Resources[pick(w.r, resources...)].Group = pick(w.r, groups...)
	case 1, 2, 3, 4:
		w.changeGroup(&c, c.Groups[pick(w.r, groups...)])
	default:
		w.changeResource(&c, c.Resources[pick(w.r, resources...)])
	}
	w.feed(Event{Kind: EventConfig, Config: &c})
}

func (w *world) randomRequest() {
	r := w.r
	q := &Request{Kind: pick(r,
		RequestOnlineGroup, RequestOnlineGroup, RequestOnlineGroup, RequestOfflineGroup, RequestMoveGroup, RequestMoveGroup, RequestMoveGroupTo,
		RequestMoveGroupTo, RequestCancelGroup, RequestHoldGroup, RequestOnlineResource, RequestOnlineResource, RequestOfflineResource,
		RequestFailResource, RequestRestartResource, RequestSetLocked, RequestSetMaintenance, RequestPauseNode, RequestResumeNode,
		RequestResumeNode, RequestCancelDrain, RequestLeaveNode, RequestEvictNode, RequestClearQuarantine,
	)}
	q.Node = uint32(1 + r.IntN(len(w.nodes)))
	flags := func(known uint32) { q.Flags = uint32(r.IntN(64)) & known }
	switch q.Kind { //nolint:exhaustive // only the cases under test
	case RequestOnlineGroup:
		q.Object = pick(r, sortedKeys(w.s.Config.Groups)...)
		flags(15)
	case RequestOfflineGroup:
		q.Object = pick(r, sortedKeys(w.s.Config.Groups)...)
		flags(1)
	case RequestMoveGroup, RequestMoveGroupTo:
		q.Object = pick(r, sortedKeys(w.s.Config.Groups)...)
		flags(0x3f)
	case RequestCancelGroup, RequestHoldGroup:
		q.Object = pick(r, sortedKeys(w.s.Config.Groups)...)
		q.Forget = r.IntN(2) == 0
	case RequestOnlineResource, RequestOfflineResource, RequestFailResource, RequestRestartResource, RequestSetLocked, RequestSetMaintenance:
		q.Object = pick(r, sortedKeys(w.s.Config.Resources)...)
		flags(pick[uint32](r, 0, 7))
		q.Value = uint32(r.IntN(2))
	case RequestPauseNode:
		q.Drain = r.IntN(2) == 0
		flags(1)
		if r.IntN(2) == 0 {
			q.Target = uint32(1 + r.IntN(len(w.nodes)))
		}
	case RequestResumeNode:
		flags(ResumeEx)
		q.Value = uint32(r.IntN(3))
	case RequestLeaveNode, RequestCancelDrain, RequestEvictNode, RequestClearQuarantine, RequestShutdown, RequestGroupMaintenance,
		RequestClusterMaintenance:
	}
	if q.Kind != RequestLeaveNode || w.nodes[q.Node].alive { // only the node itself makes this request
		w.ask(q)
	}
}

// answered stops a node whose leave request was granted, and restarts it later.
func (w *world) answered(r *Request, code uint32) {
	n := w.nodes[r.Node]
	if r.Kind != RequestLeaveNode || code != CodeOK || !n.alive {
		return
	}
	inc := n.inc
	w.after(0, func() {
		if n.alive && n.inc == inc {
			w.dies(n)
			w.feed(Event{Kind: EventNodeDown, Node: n.id, Incarnation: inc, Clean: true})
			w.after(w.upTo(5*time.Minute), func() { w.boot(n) })
		}
	})
}

func mustReload(s *State) *State {
	data, err := json.Marshal(s)
	if err != nil {
		panic(err)
	}
	var again State
	if err := json.Unmarshal(data, &again); err != nil {
		panic(err)
	}
	return &again
}
