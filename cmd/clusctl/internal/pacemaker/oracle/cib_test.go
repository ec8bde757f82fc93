//go:build system || long

package oracle

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

var nodes = []string{"node1", "node2", "node3"}

// primaryClone is the primitive of the promotable clone.
const primaryClone = "db"

type kind int

const (
	plain kind = iota // a primitive or a group
	cloned
	promotable
)

// item is a top-level resource of a CIB.
type item struct {
	id      string
	kind    kind
	members []string // its primitives
}

// line is an element of a CIB. It takes one line, so that a note of the import identifies it.
type line struct {
	text  string
	items []string // the IDs of those that it concerns
}

// cib is a generated configuration.
type cib struct {
	*rand.Rand
	items       []item
	resources   []line
	constraints []line
	sites       map[string]string // by node
	scores      map[string]int32  // promotion scores by node; they all differ
	stickiness  string
	onlyOrdered []string // the IDs of items that have an order without a colocation
}

func pick[T any](r *rand.Rand, list ...T) T { return list[r.IntN(len(list))] }

func generate(r *rand.Rand) *cib {
	c := &cib{Rand: r, sites: map[string]string{}, scores: map[string]int32{}, stickiness: pick(r, "100", "1000", "INFINITY")}
	shift := c.IntN(3)
	for i, rank := range r.Perm(len(nodes)) {
		c.sites[nodes[i]], c.scores[nodes[i]] = []string{"a", "b", "a"}[(rank+shift)%3], int32(10*(1+rank))
	}
	if c.IntN(3) > 0 {
		c.addClone(primaryClone, promotable)
	}
	for _, name := range []string{"mount", "proxy"}[:c.IntN(3)] {
		c.addClone(name, cloned)
	}
	c.Shuffle(len(c.items), func(i, j int) { c.items[i], c.items[j] = c.items[j], c.items[i] }) // an item depends on earlier ones
	for _, name := range []string{"a", "b", "c"}[:1+c.IntN(3)] {
		c.addPlain(name)
	}
	for i, x := range c.items {
		if i > 0 && c.IntN(4) > 0 {
			c.relate(x, pick(r, c.items[:i]...))
		}
		if i > 1 && x.kind == plain && c.IntN(6) == 0 {
			c.relate(x, pick(r, c.items[:i]...))
		}
		if c.IntN(3) == 0 {
			c.locate(x)
		}
	}
	return c
}

func primitive(id string) string {
	return fmt.Sprintf(`<primitive id=%q class="ocf" provider="test" type="Agent"/>`, id)
}

func (c *cib) add(x item, text string) {
	c.items, c.resources = append(c.items, x), append(c.resources, line{text, []string{x.id}})
}

func (c *cib) addClone(name string, k kind) {
	x, inner := item{name + "-clone", k, []string{name}}, primitive(name)
	notify := k == promotable || c.IntN(3) == 0
	if k == cloned && !notify && c.IntN(4) == 0 {
		x.members = append(x.members, name+"2")
		inner = fmt.Sprintf(`<group id="%s-group">%s%s</group>`, name, inner, primitive(name+"2"))
	}
	c.add(x, fmt.Sprintf(`<clone id=%q><meta_attributes id="%[1]s-meta"><nvpair id="%[1]s-p" name="promotable" value="%[2]t"/>`+
		`<nvpair id="%[1]s-n" name="notify" value="%[3]t"/><nvpair id="%[1]s-i" name="interleave" value="true"/></meta_attributes>%[4]s</clone>`,
		x.id, k == promotable, notify, inner))
}

func (c *cib) addPlain(name string) {
	if c.IntN(3) > 0 {
		c.add(item{name, plain, []string{name}}, primitive(name))
		return
	}
	c.add(item{name, plain, []string{name + "1", name + "2"}}, fmt.Sprintf(`<group id=%q>%s%s</group>`, name, primitive(name+"1"), primitive(name+"2")))
}

// constrain adds a constraint. In its text, ID stands for a new ID.
func (c *cib) constrain(text string, items ...string) {
	c.constraints = append(c.constraints, line{strings.ReplaceAll(text, "ID", fmt.Sprint("k", len(c.constraints))), items})
}

// relate makes x depend on an earlier item, or avoid it.
func (c *cib) relate(x, on item) {
	if slices.ContainsFunc(c.constraints, func(l line) bool { return slices.Equal(l.items, []string{x.id, on.id}) }) {
		return
	}
	// Pacemaker places what is beside an instance before it knows that an order keeps the instance
	// from starting, and then breaks the colocation.
	if on.kind != plain && slices.Contains(c.onlyOrdered, on.id) {
		return
	}
	role, action := "", "start"
	if on.kind == promotable && x.kind == plain && c.IntN(5) > 0 {
		role, action = ` with-rsc-role="Promoted"`, "promote"
	}
	colocate := func(score string) {
		c.constrain(fmt.Sprintf(`<rsc_colocation id="ID" rsc=%q with-rsc=%q%s score=%q/>`, x.id, on.id, role, score), x.id, on.id)
	}
	order := func(first, then, more string) {
		c.constrain(fmt.Sprintf(`<rsc_order id="ID" first=%q first-action=%q then=%q then-action=%q%s/>`, on.id, first, x.id, then, more), x.id, on.id)
	}
	switch n := c.IntN(12); {
	case n == 0:
		c.onlyOrdered = append(c.onlyOrdered, x.id)
		order(action, "start", "")
	case n == 1 && x.kind == plain:
		colocate(pick(c.Rand, "-INFINITY", "50", "2000"))
	case n < 4:
		colocate("INFINITY")
	case n == 4 && action == "promote": // as in the guides of PAF
		colocate("INFINITY")
		order("promote", "start", ` symmetrical="false"`)
		order("demote", "stop", ` symmetrical="false"`)
	default:
		colocate("INFINITY")
		order(action, "start", "")
	}
}

func (c *cib) locate(x item) {
	score := "-INFINITY"
	if x.kind == plain {
		score = pick(c.Rand, "-INFINITY", "50", "5000")
	}
	if c.IntN(2) == 0 {
		c.constrain(fmt.Sprintf(`<rsc_location id="ID" rsc=%q node=%q score=%q/>`, x.id, pick(c.Rand, nodes...), score), x.id)
		return
	}
	c.constrain(fmt.Sprintf(`<rsc_location id="ID" rsc=%q><rule id="ID-r" score=%q><expression id="ID-e" attribute="site" operation=%q value=%q/></rule></rsc_location>`,
		x.id, score, pick(c.Rand, "eq", "ne"), pick(c.Rand, "a", "b")), x.id)
}

// lines returns the configuration. Nodes are fenced by watchdogs.
func (c *cib) lines() []line {
	var members strings.Builder
	for i, n := range nodes {
		fmt.Fprintf(&members, `<node id="%d" uname=%q><instance_attributes id="%[2]s-a"><nvpair id="%[2]s-site" name="site" value=%[3]q/></instance_attributes></node>`,
			i+1, n, c.sites[n])
	}
	return slices.Concat([]line{
		{text: `<configuration><crm_config><cluster_property_set id="options"><nvpair id="o1" name="have-watchdog" value="true"/>` +
			`<nvpair id="o2" name="stonith-watchdog-timeout" value="10"/></cluster_property_set></crm_config>`},
		{text: "<nodes>" + members.String() + "</nodes><resources>"},
	}, c.resources, []line{{text: "</resources><constraints>"}}, c.constraints, []line{
		{text: `</constraints><rsc_defaults><meta_attributes id="defaults">` +
			`<nvpair id="d1" name="resource-stickiness" value="` + c.stickiness + `"/></meta_attributes></rsc_defaults></configuration>`},
	})
}

func (c *cib) String() string {
	var text strings.Builder
	for _, l := range c.lines() {
		text.WriteString(l.text + "\n")
	}
	return text.String()
}

// itemOf returns the item that holds a primitive.
func (c *cib) itemOf(resource string) item {
	return c.items[slices.IndexFunc(c.items, func(x item) bool { return slices.Contains(x.members, resource) })]
}

// connected returns the IDs of some items and of all that constraints connect them with.
func (c *cib) connected(ids []string) []string {
	ids = slices.Clone(ids)
	for i := 0; i < len(ids); i++ {
		for _, l := range c.constraints {
			for _, other := range l.items {
				if slices.Contains(l.items, ids[i]) && !slices.Contains(ids, other) {
					ids = append(ids, other)
				}
			}
		}
	}
	return ids
}
