// Package pacemaker converts Pacemaker's configuration, the CIB, to a manifest. docs/guides/pacemaker.md
// says what corresponds to what.
//
// Each part of the CIB keeps its behaviour or gets a note. An element records which of its parts
// the conversion has used, and all others are reported.
package pacemaker

import (
	"errors"

	"clusd/internal/api/names"
	"clusd/internal/text/usertext"
)

// maxWork limits the steps of a conversion. References and resource sets multiply a file's content.
const maxWork = 5_000_000

// converter holds the state of one pass over a CIB.
type converter struct {
	byID    map[string]*element
	agents  *catalog
	refused map[string]string // by ID: why an earlier pass has ruled a primitive out
	work    int

	notes     []Note
	noted     map[Note]bool
	idleParts []string
	idleLine  int

	nodes             []*node
	optIn             bool // symmetric-cluster=false
	fencing           fencing
	defaults, opTimes []*element        // rsc_defaults and op_defaults
	checks            map[string]string // the connectivity checks, by their attribute
	tested            map[string]bool   // the node attributes that rules name

	targets    map[string]*target  // by ID
	declared   []*target           // those directly below the section resources
	aliases    map[string][]string // IDs that stand for several others
	names      map[string]bool     // of the resources and clones, in lower case
	groupNames map[string]bool     // in lower case
	ids        map[string]bool     // of the CIB's resources, in lower case
	disks      map[string]*clone   // by the DRBD resource that they adopt
	groups     []*group
	clones     []*clone
	bonds      []bond
	avoidances []avoidance
	orders     []*order
	rules      []pendingRule
	awaited    []*order // the mandatory orders that have become part of the start order
	ties       []tie
}

// Convert is ConvertFor without the meta-data of any agent.
func Convert(data []byte) (*Manifest, []Note, error) { return ConvertFor(data, nil) }

// ConvertFor returns the manifest for a CIB, and notes in the order of their danger. The manifest
// declares no state, because Pacemaker may still run the resources. metadata returns the meta-data
// of a resource type, or nil.
func ConvertFor(data []byte, metadata func(typeName string) []byte) (*Manifest, []Note, error) {
	text, err := usertext.Decode(data)
	if err != nil {
		return nil, nil, err
	}
	agents, refused := &catalog{read: metadata, known: map[string]*agent{}}, map[string]string{}
	for work := 0; ; {
		root, byID, err := parseConfiguration(text)
		if err != nil {
			return nil, nil, err
		}
		c := &converter{
			byID: byID, agents: agents, refused: refused, work: work + len(byID), noted: map[Note]bool{}, tested: map[string]bool{}, checks: map[string]string{},
			targets: map[string]*target{}, aliases: map[string][]string{}, disks: map[string]*clone{},
			names: map[string]bool{}, groupNames: map[string]bool{"cluster group": true}, ids: map[string]bool{},
		}
		m := c.convert(root)
		// Claims depend on possible owners, so they are known last. Another pass drops the losers.
		again, notes := c.refuseRivals(), c.report(root)
		switch work = c.work; {
		case work > maxWork:
			return nil, nil, errors.New("its references and resource sets expand too far")
		case !again:
			return m, notes, nil
		}
	}
}

// parseConfiguration returns the element configuration, and all elements by their ID.
func parseConfiguration(text string) (*element, map[string]*element, error) {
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
	return root, byID, nil
}

func (c *converter) convert(root *element) *Manifest {
	for id, e := range c.byID {
		if oneOf(e.name, "primitive", "group") {
			c.ids[names.Fold(id)] = true
		}
	}
	c.defaults, c.opTimes = root.all("rsc_defaults"), root.all("op_defaults")
	c.options(root.all("crm_config"))
	for _, e := range root.below("nodes", "node") {
		c.addNode(e)
	}
	for _, section := range root.all("resources") {
		c.resources(section)
	}
	for _, tag := range root.below("tags", "tag") {
		c.addTag(tag)
	}
	c.finishFencing(root)
	c.constraints(root)
	c.renameDevices()
	return c.manifest()
}

// spend counts steps, and reports whether the conversion may go on.
func (c *converter) spend(steps int) bool {
	c.work += steps
	return c.work <= maxWork
}
