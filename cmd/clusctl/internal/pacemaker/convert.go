// Package pacemaker converts Pacemaker's configuration, the CIB, to a manifest. docs/pacemaker.md
// says what corresponds to what.
package pacemaker

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"clusd/internal/text/usertext"
)

// maxWork limits the steps of a conversion. References and resource sets multiply a file's content.
const maxWork = 5_000_000

// Note tells the user about one part of the CIB.
type Note struct {
	Line int
	Lost bool // the manifest lacks the part; otherwise the user must check it
	Text string
}

func (n Note) String() string { return fmt.Sprintf("line %d: %s", n.Line, n.Text) }

// converter holds the state of one conversion.
type converter struct {
	byID  map[string]*element
	notes []Note
	work  int

	nodes             []string          // their names in clusd
	nodeNames         map[string]string // by uname
	optIn             bool              // symmetric-cluster=false
	defaults, opTimes []*element        // rsc_defaults and op_defaults

	targets map[string]*target // by ID
	names   map[string]bool    // of the resources and clones, in lower case
	groups  []*group
	clones  []*clone
	rules   []pendingRule
}

// Convert returns the manifest for a CIB, and notes in the order of their lines. The manifest
// declares no state, because Pacemaker may still run the resources.
func Convert(data []byte) (*Manifest, []Note, error) {
	text, err := usertext.Decode(data)
	if err != nil {
		return nil, nil, err
	}
	root, byID, err := parse(text)
	if err != nil {
		return nil, nil, err
	}
	if root.name == "cib" && root.has("configuration") { // its attributes and its status are no settings
		root = root.all("configuration")[0]
	}
	if root.name != "configuration" {
		return nil, nil, usertext.Errorf(root.line, "it is not a CIB with a configuration; save one with: cibadmin --query")
	}
	root.used = true
	c := &converter{byID: byID, nodeNames: map[string]string{}, targets: map[string]*target{}, names: map[string]bool{}}
	c.defaults, c.opTimes = root.all("rsc_defaults"), root.all("op_defaults")
	for _, section := range []struct {
		name    string
		convert func(*element)
	}{{"crm_config", c.options}, {"nodes", c.readNodes}, {"resources", c.resources}, {"constraints", c.constraints}} {
		for _, e := range root.all(section.name) {
			section.convert(e)
		}
	}
	root.all("tags") // each tag that no constraint uses is reported
	m := c.manifest()
	if c.work > maxWork {
		return nil, nil, errors.New("its references and resource sets expand too far")
	}
	root.unused(func(e *element, what string) {
		c.notes = append(c.notes, Note{e.line, true, what + " is left out: it has no counterpart"})
	})
	slices.SortStableFunc(c.notes, func(a, b Note) int { return cmp.Compare(a.Line, b.Line) })
	return m, slices.Compact(c.notes), nil
}

// spend counts steps, and reports whether the conversion may go on.
func (c *converter) spend(steps int) bool {
	c.work += steps
	return c.work <= maxWork
}

// lose reports that e is left out.
func (c *converter) lose(e *element, format string, args ...any) {
	e.settled = true
	c.notes = append(c.notes, Note{e.line, true, fmt.Sprintf("%s is left out: %s", e, fmt.Sprintf(format, args...))})
}

// check reports that e is converted, but needs attention.
func (c *converter) check(e *element, format string, args ...any) {
	c.notes = append(c.notes, Note{e.line, false, fmt.Sprintf("check %s: %s", e, fmt.Sprintf(format, args...))})
}

// options reads the cluster options. It accepts those that Pacemaker writes itself, and the values
// that describe what clusd does anyway.
func (c *converter) options(section *element) {
	s := c.settingsOf("cluster_property_set", section)
	for _, name := range []string{"dc-version", "cluster-infrastructure", "last-lrm-refresh", "have-watchdog", "expected-quorum-votes"} {
		s.take(name)
	}
	c.optIn = oneOf(s.take("symmetric-cluster"), no...)
	s.accept("no-quorum-policy", "stop")
	s.accept("maintenance-mode", no...)
	s.accept("placement-strategy", "default")
	for _, name := range []string{"stonith-enabled", "fencing-enabled"} {
		if s.accept(name, no...) {
			c.check(s[name][0], "clusd stops the resources of a node that loses its lease in any case")
		}
		s.accept(name, yes...)
	}
	if name := s.take("cluster-name"); name != "" {
		c.check(s["cluster-name"][0], "clusd form --name sets the cluster's name")
	}
}

func (c *converter) readNodes(section *element) {
	const maxNodes = 64
	for _, e := range section.all("node") {
		uname := e.get("uname")
		name, _, _ := strings.Cut(strings.ToUpper(uname), ".")
		switch {
		case !oneOf(e.get("type"), "", "member", "normal"):
			c.lose(e, "clusd has no nodes of type %q", e.peek("type"))
		case name == "" || slices.Contains(c.nodes, name):
			c.lose(e, "it has no short name of its own")
		case len(c.nodes) == maxNodes:
			c.lose(e, "a cluster has at most %d nodes", maxNodes)
		default:
			c.nodes, c.nodeNames[uname] = append(c.nodes, name), name
			c.settingsOf("instance_attributes", e).accept("standby", no...)
			if !strings.EqualFold(name, uname) || len(name) > 15 {
				c.check(e, "the manifest calls it %s; the name of a node has up to 15 characters and no dot", name)
			}
		}
	}
}
