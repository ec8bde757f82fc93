package health

import (
	"cmp"
	"slices"
	"strings"

	"clusd/internal/api/application"
)

// This file judges applications by the findings about their parts.

// Application holds the facts about an application.
type Application struct {
	ID, Name  string
	Kind      application.Kind
	Fronts    []Front // those that should serve
	Groups    []application.Group
	Resources []Part
	Clones    []string
	Standbys  []string // the other nodes that may own its only front
}

// Front is a group that the clients of an application use.
type Front struct {
	Group  string // its name
	Node   string // empty unless its owner is up
	Serves bool
	// Refuses means that it is online, has had its start, and does not serve.
	Refuses bool
}

// Part is a resource of an application.
type Part struct{ ID, Type string }

// Applications judges the applications of a snapshot, in its order. The results lack their
// addresses and their past.
func Applications(s Snapshot) []application.Application {
	a := assess(s)
	findings := a.findingsByObject()
	outlooks := map[string]*nodeOutlook{}
	for i := range a.Nodes {
		outlooks[a.Nodes[i].Name] = a.nodeOutlook(&a.Nodes[i])
	}
	list := make([]application.Application, len(s.Applications))
	for i := range s.Applications {
		facts := &s.Applications[i]
		concerns := facts.concerns(findings)
		list[i] = application.Application{
			ID: facts.ID, Name: facts.Name, Kind: facts.Kind, Addresses: []string{}, Nodes: facts.nodes(),
			Health: facts.health(concerns), Problems: problemTexts(concerns), Failover: a.failover(facts, outlooks),
			Groups: facts.Groups, Clones: append([]string{}, facts.Clones...), Standbys: make([]application.Standby, len(facts.Standbys)),
		}
		for j, node := range facts.Standbys {
			list[i].Standbys[j].Node = node
		}
	}
	return list
}

// concern is a problem, with the kind that it has for one object.
type concern struct {
	problem *Problem
	kind    Kind
}

func objectKey(o Object) Object {
	if o.Class == ClassClone {
		return Object{Class: o.Class, Name: o.Name}
	}
	return Object{Class: o.Class, ID: o.ID}
}

func (a *assessment) findingsByObject() map[Object][]concern {
	findings := map[Object][]concern{}
	for _, p := range a.found {
		if p.Severity == Note {
			continue
		}
		for _, e := range append([]Effect{{p.Kind, p.Object}}, p.Explains...) {
			findings[objectKey(e.Object)] = append(findings[objectKey(e.Object)], concern{p, e.Kind})
		}
	}
	return findings
}

func (f *Application) concerns(findings map[Object][]concern) (list []concern) {
	for _, g := range f.Groups {
		list = append(list, findings[Object{Class: ClassGroup, ID: g.ID}]...)
	}
	for _, r := range f.Resources {
		list = append(list, findings[Object{Class: ClassResource, ID: r.ID}]...)
	}
	for _, name := range f.Clones {
		list = append(list, findings[Object{Class: ClassClone, Name: name}]...)
	}
	return list
}

func problemTexts(concerns []concern) []string {
	texts := []string{}
	for _, c := range concerns {
		if len(texts) < maxNamed && !slices.Contains(texts, c.problem.String()) {
			texts = append(texts, c.problem.String())
		}
	}
	return texts
}

// nodes returns where the application serves, or else where it starts.
func (f *Application) nodes() []string {
	names, serves := []string{}, f.serves()
	for _, front := range f.Fronts {
		if front.Node != "" && front.Serves == serves {
			names = append(names, front.Node)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (f *Application) serves() bool {
	return slices.ContainsFunc(f.Fronts, func(front Front) bool { return front.Serves })
}

func (f *Application) health(concerns []concern) application.Health {
	has := func(is func(Kind) bool) bool {
		return slices.ContainsFunc(concerns, func(c concern) bool { return is(c.kind) })
	}
	critical := has(func(k Kind) bool { return kinds[k].severity == Critical })
	switch {
	case len(f.Fronts) == 0:
		return application.Offline
	case !f.serves() && (critical || slices.ContainsFunc(f.Fronts, func(front Front) bool { return front.Refuses })):
		return application.Down
	case len(f.Fronts) == 1 && has(Kind.refusesClients):
		return application.Down
	case !f.serves():
		return application.Starting
	case critical:
		return application.Critical
	case len(concerns) > 0:
		return application.Warning
	}
	return application.Healthy
}

// refusesClients reports whether a finding of this kind means that an online application does not serve.
func (k Kind) refusesClients() bool { return k == CannotServe || k == CommitsWait || k == NoPrimary }

// nodeOutlook is what the loss of a node would do.
type nodeOutlook struct {
	keepsQuorum bool
	predicted   bool
	doubt       string              // concerns all applications
	casualties  map[string]Casualty // by the name of the group
}

func (a *assessment) nodeOutlook(n *Node) *nodeOutlook {
	o := &nodeOutlook{keepsQuorum: n.KeepsQuorum, casualties: map[string]Casualty{}}
	at := slices.IndexFunc(a.Losses, func(l Loss) bool { return l.Node == n.Name })
	if at < 0 {
		return o
	}
	o.predicted = true
	loss := &a.Losses[at]
	o.doubt = cmp.Or(a.doubt(n), loss.Unknown)
	for _, c := range slices.Concat(loss.Groups, a.stalledWithout(n.Name, loss.Groups)) {
		o.casualties[c.Group] = c
	}
	return o
}

// failover judges the loss of each node on which an application serves, and returns the worst result.
func (a *assessment) failover(f *Application, outlooks map[string]*nodeOutlook) application.Failover {
	if !f.serves() {
		return application.Failover{Verdict: application.NotRunning}
	}
	nodes := f.nodes()
	worst := application.Failover{Verdict: application.Yes}
	for _, front := range f.Fronts {
		o := outlooks[front.Node]
		if !front.Serves || o == nil {
			continue
		}
		casualty, staysDown := o.casualties[front.Group]
		doubt := cmp.Or(o.doubt, a.cloneDoubt(f, front.Node))
		switch {
		case !o.keepsQuorum:
			return application.Failover{Verdict: application.No, Why: "the cluster would lose quorum without " + front.Node}
		case len(nodes) > 1: // it serves on the others
		case staysDown:
			return application.Failover{Verdict: application.No, Why: casualty.Why}
		case !o.predicted || doubt != "":
			worst = application.Failover{Verdict: application.Unknown, Why: cmp.Or(doubt, "the loss of "+front.Node+" has not been predicted")}
		}
	}
	return worst
}

// cloneDoubt is the doubt of the outlook about the databases and disks of one application.
func (a *assessment) cloneDoubt(f *Application, node string) string {
	if len(f.Clones) == 0 {
		return ""
	}
	foreign := func(name string) bool {
		return !slices.ContainsFunc(f.Clones, func(own string) bool { return strings.EqualFold(own, name) })
	}
	own := assessment{roles: a.roles}
	own.Databases = slices.DeleteFunc(slices.Clone(a.Databases), func(d Database) bool { return foreign(d.Name) })
	own.Disks = slices.DeleteFunc(slices.Clone(a.Disks), func(d ReplicatedDisk) bool { return foreign(d.Name) })
	return cmp.Or(own.databaseDoubt(node, nil), own.diskDoubt(node, nil))
}
