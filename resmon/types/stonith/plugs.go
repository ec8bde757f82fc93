package stonith

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"clusd/resmon/types"
)

// entry is an element of Plugs.
type entry struct {
	node string
	plug string // "" if it names none
}

func entries(p types.Properties) []entry {
	var list []entry
	for _, text := range p.Texts(Plugs) {
		node, plug, _ := strings.Cut(text, "=")
		list = append(list, entry{strings.TrimSpace(node), strings.TrimSpace(plug)})
	}
	return list
}

func entryOf(p types.Properties, node string) (entry, bool) {
	for _, e := range entries(p) {
		if strings.EqualFold(e.node, node) {
			return e, true
		}
	}
	return entry{}, false
}

// Covers reports whether the device with the given properties can switch a node off.
func Covers(p types.Properties, node string) bool {
	_, ok := entryOf(p, node)
	return ok
}

// Nodes returns the nodes that the device with the given properties lists.
func Nodes(p types.Properties) (names []string) {
	for _, e := range entries(p) {
		names = append(names, e.node)
	}
	return names
}

// value returns the plug to pass to the agent: the entry's, else the device's, else the node's name.
func (e entry) value(p types.Properties) string {
	return cmp.Or(e.plug, p.Text("plug"), p.Text("port"), e.node)
}

// plugParameter returns the name under which an agent takes the plug, or "" if it takes none.
func plugParameter(info types.Info) string {
	for _, name := range []string{"plug", "port"} {
		if declares(info, name) {
			return name
		}
	}
	return ""
}

// severalEntries matches an entry with white space in its node, or with a second NODE= in its plug.
// Other plugs may contain spaces, as the names of guests do.
var severalEntries = regexp.MustCompile(`^[^=]*\s|\s\S+\s*=`)

// checkSeparators rejects entries that are separated by spaces, and so count as one.
func checkSeparators(p types.Properties) error {
	for _, e := range entries(p) {
		if text := strings.TrimSuffix(e.node+"="+e.plug, "="); severalEntries.MatchString(text) {
			return fmt.Errorf("property %s: %q is one entry: separate the nodes by commas", Plugs, text)
		}
	}
	return nil
}

// checkPlugs rejects lists with which the device would switch off one machine and confirm it for
// another.
func checkPlugs(info types.Info, p types.Properties) error {
	list := entries(p)
	oneMachine := plugParameter(info) == "" || declares(info, "port_as_ip") && p.Text("port_as_ip") == "" || p.Text("uuid") != ""
	if oneMachine && len(list) > 1 {
		return fmt.Errorf("property %s: a %s controls one machine: create a device for each node", Plugs, info.Name)
	}
	nodes, plugs := map[string]bool{}, map[string]string{}
	for _, e := range list {
		node, plug := strings.ToLower(e.node), e.value(p)
		switch {
		case node == "" || strings.ContainsAny(e.node+e.plug, lineBreaks):
			return fmt.Errorf("property %s: %q is not of the form NODE or NODE=plug", Plugs, e.node+"="+e.plug)
		case nodes[node]:
			return fmt.Errorf("property %s: node %q is listed twice", Plugs, e.node)
		case plugs[plug] != "":
			return fmt.Errorf("property %s: nodes %q and %q have the same plug %q", Plugs, plugs[plug], e.node, plug)
		}
		nodes[node], plugs[plug] = true, e.node
	}
	return nil
}
