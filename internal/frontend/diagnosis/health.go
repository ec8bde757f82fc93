package diagnosis

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"clusd/opnums/client"
)

// advice gives the next step for each unhealthy state. All other states are healthy.
var advice = map[*client.Class]map[string]string{
	client.Nodes: {
		"Down":   "restart clusd there; to remove it permanently: clusctl node evict %s",
		"Paused": "clusctl node resume %s",
	},
	client.Groups: {
		"Failed":        "fix that, then: clusctl group online %s",
		"PartialOnline": "fix that, then: clusctl group online %s",
		"Offline":       "clusctl group online %s",
	},
	client.Networks: {
		"Down": "check cables and addresses", "Partitioned": "check cables and switches", "Unavailable": "all its nodes are down",
	},
	client.Interfaces: {
		"Failed":      "no other node can reach it: check its cable, its address, and the firewall (ports 3343 and 3344)",
		"Unreachable": "check the network between the nodes",
	},
}

// Advice returns the next step for an object in an unhealthy state, and "" for any other state. A
// group that is Offline or PartialOnline is unhealthy only if the caller finds that it should run.
func Advice(class *client.Class, name, state string) string {
	do := advice[class][state]
	if strings.Contains(do, "%") {
		return fmt.Sprintf(do, ShellQuote(name))
	}
	return do
}

// ShellQuote quotes s as one shell word.
func ShellQuote(s string) string {
	plain := func(r rune) bool {
		return r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || strings.ContainsRune("-_.:/", r)
	}
	if s != "" && strings.IndexFunc(s, func(r rune) bool { return !plain(r) }) < 0 {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

// Survival records whether the cluster would keep quorum if a running node failed next.
type Survival struct {
	Node string `json:"node"`
	OK   bool   `json:"ok"`
}

// NextFailure describes which single node failures the cluster would survive, and how to improve
// that. hosts names the nodes that are Up, and down those that are Down.
func NextFailure(survives []Survival, hosts, down []string) string {
	start := ""
	if down != nil {
		start = "start " + strings.Join(down, ", ")
	}
	var fatal []string
	for _, s := range survives {
		if !s.OK {
			fatal = append(fatal, s.Node)
		}
	}
	switch {
	case len(survives) == 0:
		return "no node is up"
	case len(survives) == 1:
		return "does not survive the loss of its only active node: " + cmp.Or(start, "add nodes")
	case len(hosts) == 1 && len(fatal) == 0:
		return "survives the loss of any one node, but nothing takes over the groups of " + hosts[0] + ": resume a node"
	case len(fatal) == 0:
		return "survives the loss of any one node"
	case len(fatal) == len(survives):
		return "does not survive the loss of a node: " + cmp.Or(start, "add a node or a witness")
	}
	return "does not survive the loss of " + strings.Join(fatal, ", ") + ": " + cmp.Or(start, "see clusctl quorum")
}

// UnsuspendableNote names the first groups, each with its resource that cannot be suspended.
func UnsuspendableNote(resources map[string]string) string {
	const maxNamed = 3
	var list []string
	for i, group := range slices.Sorted(maps.Keys(resources)) {
		if i == maxNamed {
			list = append(list, fmt.Sprintf("and %d more", len(resources)-maxNamed))
			break
		}
		list = append(list, fmt.Sprintf("%q because of %q", group, resources[group]))
	}
	return "cannot be suspended: " + strings.Join(list, ", ") +
		" (such a group is killed when its node loses the lease: set its CleanStopTime, or AllowSuspend of the resource)"
}
