//go:build system || long

package oracle

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"clusd/cmd/clusctl/internal/pacemaker"
	"clusd/failover"
	"clusd/internal/testkit/need"
)

// outcome is the result of one seed.
type outcome struct {
	kind     eventKind
	faults   []string // differences that no comment of the import names
	excused  int      // the other differences
	evidence string
}

// try compares the start of a seed's cluster, and then one event. mutate may damage the configuration.
func try(t *testing.T, seed uint64, mutate func(*failover.Config)) (o outcome) {
	t.Helper()
	r := rand.New(rand.NewPCG(seed, 0))
	c := generate(r)
	m, notes := convert(t, c)
	config := m.config()
	mutate(config)
	p := newPlanner(t, r)
	x := &comparison{cib: c, manifest: m, event: event{kind: coldStart}, from: placement{}, clusd: p.start(c, config)}
	for {
		x.pacemaker = c.schedule(t, x.from, x.event)
		x.compare(t)
		if len(x.differences) > 0 || x.kind != coldStart {
			break
		}
		x = &comparison{cib: c, manifest: m, event: c.drawEvent(p.running), from: p.running}
		x.clusd = p.undergo(x.event)
	}
	o.kind = x.kind
	for _, d := range x.differences {
		if slices.Contains(c.commented(notes, d.grave), c.itemOf(d.resource).id) {
			o.excused++
		} else {
			o.faults = append(o.faults, d.text)
		}
	}
	o.evidence = fmt.Sprintf("%s%+v\n%v\nscores: %v\nbefore: %v\nevent: %v\nPacemaker: %v\nclusd: %v\n%s",
		c, *m, notes, c.scores, x.from, x.event, x.pacemaker.operations(), x.clusd.operations(), strings.Join(p.reasons, "\n"))
	return o
}

// commented returns the items whose behaviour the comments of the import call into question: those
// that a comment on a resource or a constraint names, and all that are connected with them. A
// comment on a detail excuses no grave difference.
func (c *cib) commented(notes []pacemaker.Note, grave bool) (ids []string) {
	lines := c.lines()
	for _, n := range notes {
		if n.Kind == pacemaker.LeftOut || n.Kind == pacemaker.Changed || n.Kind == pacemaker.Detail && !grave {
			ids = append(ids, lines[n.Line-1].items...)
		}
	}
	return c.connected(ids)
}

func (c *cib) drawEvent(p placement) event {
	running := p.replicas()
	if len(running) == 0 {
		return event{nodeLoss, replica{node: nodes[0]}}
	}
	victim := pick(c.Rand, running...)
	standbys := slices.DeleteFunc(slices.Clone(running), func(r replica) bool { return r.resource != primaryClone || p[r] })
	if at := slices.IndexFunc(running, func(r replica) bool { return p[r] }); at >= 0 {
		switch n := c.IntN(5); {
		case n == 0 && len(standbys) > 0:
			return event{switchover, pick(c.Rand, standbys...)}
		case n < 3:
			victim = running[at]
		}
	}
	return event{pick(c.Rand, nodeLoss, failure, failure, drain, shutdown), victim}
}

func setting(name string, standard uint64) uint64 {
	if n, err := strconv.ParseUint(os.Getenv(name), 10, 64); err == nil {
		return n
	}
	return standard
}

// SEED is the first seed, and SEEDS their number.
func TestAgainstPacemaker(t *testing.T) {
	need.Programs(t, "crm_simulate")
	const standardSeeds = 150
	first, count := setting("SEED", 1), setting("SEEDS", standardSeeds)
	same, excused := make(map[eventKind]int), 0
	for seed := first; seed < first+count; seed++ {
		switch o := try(t, seed, func(*failover.Config) {}); {
		case len(o.faults) > 0:
			t.Errorf("SEED=%d SEEDS=1 shows more: %s: %s", seed, o.kind, strings.Join(o.faults, "; "))
			if count == 1 {
				t.Log(o.evidence)
			}
		case o.excused > 0:
			excused++
		default:
			same[o.kind]++
		}
	}
	t.Logf("the same: %v; different as a comment says: %d", same, excused)
	for _, kind := range []eventKind{nodeLoss, failure, drain, shutdown, switchover} {
		if count >= standardSeeds && same[kind] < 3 {
			t.Errorf("only %d cases of a %s are the same without a comment", same[kind], kind)
		}
	}
}

// The comparison notices a configuration that has lost one kind of rule.
func TestMutants(t *testing.T) {
	need.Programs(t, "crm_simulate")
	groups := func(damage func(*failover.GroupConfig)) func(*failover.Config) {
		return func(c *failover.Config) {
			for _, g := range c.Groups {
				damage(g)
			}
		}
	}
	resources := func(damage func(*failover.ResourceConfig)) func(*failover.Config) {
		return func(c *failover.Config) {
			for _, r := range c.Resources {
				damage(r)
			}
		}
	}
	for name, mutate := range map[string]func(*failover.Config){
		"local instances": groups(func(g *failover.GroupConfig) { g.NeedsClones = nil }),
		"followers":       groups(func(g *failover.GroupConfig) { g.Follows = nil }),
		"attributes":      groups(func(g *failover.GroupConfig) { g.NeedsAttributes = nil }),
		"dependencies":    resources(func(r *failover.ResourceConfig) { r.Providers = nil }),
		"bans":            resources(func(r *failover.ResourceConfig) { r.PossibleOwners = nil }),
		"notifications": func(c *failover.Config) {
			for _, k := range c.Clones {
				k.Notify = false
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			const seeds = 150
			for seed := uint64(1); seed <= seeds; seed++ {
				if len(try(t, seed, mutate).faults) > 0 {
					return
				}
			}
			t.Errorf("%d seeds show no difference", seeds)
		})
	}
}
