package health

import (
	"fmt"

	"clusd/internal/api/reason"
)

// Outage says that an interface has failed which a group needs on its owner. It is zero otherwise.
type Outage struct {
	Cause   string // names the interface
	Outlook string // follows the group as its subject: "stays, because ..."
	Certain bool   // otherwise only heartbeats are missing, which a firewall can cause
}

// outageAdvice offers a connectivity check to two nodes, whose heartbeats cannot show which of their
// ports passes nothing.
func (a *assessment) outageAdvice(o Outage, g *Group) string {
	const repair = "repair the network"
	running := a.nodesThat(func(n *Node) bool { return n.State == "Up" || n.State == "Paused" })
	if o.Certain || len(running) != 2 || len(a.Checks) > 0 {
		return repair
	}
	return repair + "; to let the group find the working port, replace ROUTER by an address on that network and run: " +
		"clusctl clone create gateway --type 'Connectivity Check' Hosts=ROUTER && clusctl clone online gateway && " +
		"clusctl group set " + reason.ShellQuote(g.Name) + " 'NeedsAttributes=pingd>0'"
}

// judgeOutages reports the groups that run where clients cannot reach them, once for each outage.
func (a *assessment) judgeOutages() {
	var order []Outage
	groups := map[Outage][]*Group{}
	for i := range a.Groups {
		if g := &a.Groups[i]; g.Outage.Cause != "" && g.State != "Offline" && g.State != "Failed" {
			if groups[g.Outage] == nil {
				order = append(order, g.Outage)
			}
			groups[g.Outage] = append(groups[g.Outage], g)
		}
	}
	for _, o := range order {
		list, verb, noun, subject := groups[o], "cannot", "group", "the group"
		if !o.Certain {
			verb = "may be unable to"
		}
		if len(list) > 1 {
			noun, subject = "groups", "each group"
		}
		names := some(list, func(g *Group) string { return fmt.Sprintf("%q", g.Name) })
		p := a.add(GroupUnreachable, list[0].object(), fmt.Sprintf("clients %s reach %s %s on %s", verb, noun, names, list[0].Owner),
			o.Cause+"; "+subject+" "+o.Outlook, a.outageAdvice(o, list[0]))
		for _, g := range list[1:] {
			p.explain(GroupUnreachable, g.object())
		}
		if !o.Certain {
			p.Severity = Warning
		}
	}
}
