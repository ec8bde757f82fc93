package failover

import (
	"maps"
	"math"
	"slices"
	"testing"
	"time"
)

// mutants disable one rule each, by hiding its input during Step. The simulation must notice each.
var mutants = map[string]func(*State) func(){
	"a resource may be started while it may run elsewhere": func(s *State) func() {
		for _, l := range s.Live.Resources {
			if l.At != nil && l.State != ResourceOnline {
				l.At, l.Op = nil, nil
			}
		}
		return func() {}
	},
	"a group moves before its members are proved stopped": func(s *State) func() {
		for _, l := range s.Live.Resources {
			if g := s.Live.Groups[l.Group]; g != nil && g.Move != nil {
				l.At, l.Op, l.State = nil, nil, ResourceOffline
			}
		}
		return func() {}
	},
	"dependencies are not heeded": func(s *State) func() {
		old := s.Config.Resources
		s.Config.Resources = maps.Clone(old)
		for id, r := range old {
			c := *r
			c.Providers = nil
			s.Config.Resources[id] = &c
		}
		s.index = newIndex(&s.Config)
		return func() {
			for id, r := range s.Config.Resources {
				if o := old[id]; o != nil {
					r.Providers = o.Providers
				}
			}
			s.index = newIndex(&s.Config)
		}
	},
	"paused nodes are used": func(s *State) func() {
		return hideNodes(s, func(n *NodeConfig) { n.Paused = false }, func(n, old *NodeConfig) { n.Paused = n.Paused || old.Paused })
	},
	"a lease that is not renewed does not matter": func(s *State) func() {
		for _, l := range s.Live.Nodes {
			l.Suspect = false
		}
		return func() {}
	},
	"RestartThreshold does not count": func(s *State) func() {
		for _, l := range s.Live.Resources {
			l.Restarts = nil
		}
		return func() {}
	},
	"FailoverThreshold does not count": func(s *State) func() {
		for _, l := range s.Live.Groups {
			l.Failovers = nil
		}
		return func() {}
	},
	"possible owners are not heeded": func(s *State) func() {
		old := map[string][]uint32{}
		for id, r := range s.Config.Resources {
			old[id] = r.PossibleOwners
			r.PossibleOwners = nil
		}
		return func() {
			for id, r := range s.Config.Resources {
				if r.PossibleOwners == nil {
					r.PossibleOwners = old[id]
				}
			}
		}
	},
	"PendingTimeout is not watched": func(s *State) func() {
		for _, l := range s.Live.Resources {
			if l.Op != nil {
				l.Op.Deadline = s.Now + 1000*time.Hour
			}
		}
		return func() {}
	},
	"restarts are forgotten": func(s *State) func() {
		for _, l := range s.Live.Resources {
			if l.RestartAt > s.Now {
				l.RestartAt = s.Now + 1000*time.Hour
			}
		}
		return func() {}
	},
	"a group that waits to start is forgotten": func(s *State) func() {
		for _, l := range s.Live.Groups {
			if l.Start != nil {
				l.Start.NotBefore = s.Now + 1000*time.Hour
			}
		}
		return func() {}
	},
	"what waits for an action on its node is forgotten": func(s *State) func() {
		for _, l := range s.Live.Resources {
			if l.Op != nil {
				l.Op.Next = nil
			}
		}
		return func() {}
	},
	"what a resource reports is not heard": func(s *State) func() {
		old := map[string]uint64{}
		for id, l := range s.Live.Resources {
			old[id], l.Run = l.Run, math.MaxUint64
		}
		return func() {
			for id, l := range s.Live.Resources {
				if l.Run == math.MaxUint64 {
					l.Run = old[id]
				}
			}
		}
	},
	"a lost node may go on writing to a disk": func(s *State) func() {
		for _, l := range s.Live.Resources {
			l.Writer = NodeNone
		}
		return func() {}
	},
	"UnfencedDiskTakeover overrides WaitForPowerOff": withoutWait,
	"strays and clean stops are not waited for": func(s *State) func() {
		for _, l := range s.Live.Resources {
			l.Strays = nil
		}
		return func() {}
	},
	"a copy that was stopping is forgotten with its node": func(s *State) func() {
		for _, l := range s.Live.Resources {
			l.Strays = slices.DeleteFunc(l.Strays, func(x Stray) bool { return x.Stopping && !s.up(x.Node) })
		}
		return func() {}
	},
	"a start does not wait for the probe": func(s *State) func() {
		for _, l := range s.Live.Resources {
			if l.Probe != nil {
				l.Probe.Pending = nil
			}
		}
		return func() {}
	},
	"a shorter stop time counts before the node has confirmed it": func(s *State) func() {
		for _, l := range s.Live.Resources {
			l.StopWait = l.StopTime
		}
		return func() {}
	},
	"a takeover does not wait for outside work": func(s *State) func() {
		for _, l := range s.Live.Resources {
			l.Outside = false
		}
		return func() {}
	},
	"a move forgets what a client took offline": func(s *State) func() {
		for _, l := range s.Live.Resources {
			if g := s.Live.Groups[l.Group]; l.Wish == WishStayOffline && g != nil && g.Move != nil {
				l.Wish = WishNone
			}
		}
		return func() {}
	},
	"resources in maintenance mode are restarted": func(s *State) func() {
		for _, l := range s.Live.Resources {
			l.Requested = l.Maintenance&maintenanceAny != 0
		}
		return func() {}
	},
	"a group in maintenance mode is moved": func(s *State) func() {
		var hidden []string
		for r, l := range s.Live.Resources {
			if l.Maintenance == MaintenanceOwn && l.Op != nil {
				l.Maintenance, hidden = 0, append(hidden, r)
			}
		}
		return func() {
			for _, r := range hidden {
				s.Live.Resources[r].Maintenance |= s.Config.Resources[r].Maintenance
			}
		}
	},
	"no probe follows maintenance mode": func(s *State) func() {
		for r, l := range s.Live.Resources {
			if l.Probed == staleProbe {
				l.Probed, l.Probe = s.identity(r), nil
			}
		}
		return func() {}
	},
	"affinity rules are not heeded": withoutRules,
	"the numbers of actions begin anew": func(s *State) func() {
		if s.Live.Cluster.Number > 10 {
			s.Live.Cluster.Number = 0
		}
		return func() {}
	},
}

func hideNodes(s *State, hide func(*NodeConfig), restore func(n, old *NodeConfig)) func() {
	old := s.Config.Nodes
	s.Config.Nodes = map[uint32]*NodeConfig{}
	for id, n := range old {
		c := *n
		hide(&c)
		s.Config.Nodes[id] = &c
	}
	return func() {
		for id, n := range s.Config.Nodes {
			if o := old[id]; o != nil {
				restore(n, o)
			}
		}
	}
}

// TestMutants shows that the simulation notices a missing rule.
func TestMutants(t *testing.T) {
	for name, blind := range mutants {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for seed := range mutantSeeds(t, 1, 150) {
				w := newWorld(seed)
				w.blind = blind
				if err := w.run(4); err != nil {
					t.Log(err)
					return
				}
			}
			t.Error("150 seeds went well without the rule")
		})
	}
}
