package health

import "fmt"

// Outage says that an interface has failed which a group needs on its owner. It is zero otherwise.
type Outage struct {
	Cause   string // names the interface
	Outlook string // follows the group as its subject: "stays, because ..."
	Certain bool   // otherwise only heartbeats are missing, which a firewall can cause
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
			o.Cause+"; "+subject+" "+o.Outlook, "repair the network")
		for _, g := range list[1:] {
			p.explain(GroupUnreachable, g.object())
		}
		if !o.Certain {
			p.Severity = Warning
		}
	}
}
