package health

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"clusd/internal/api/output"
	"clusd/internal/api/postgres"
	"clusd/internal/api/reason"
)

// This file judges clones of the type PostgreSQL by the reports of their instances.

const noCommits = Kind(postgres.NoCommits)

// Database is a clone of the type PostgreSQL.
type Database struct {
	Name      string
	Instances []DatabaseInstance
	New       bool // it has yet to have its first primary with all standbys

	// Allow has the networks from which it admits clients, and Networks those of the cluster that are
	// for clients. Both are nil if other rules may admit clients.
	Allow, Networks []netip.Prefix
}

// DatabaseInstance is the instance of a Database on one node.
type DatabaseInstance struct {
	Node     string
	Group    string           // ID
	Promoted bool             // the primary role is online on its node
	Report   *postgres.Report // nil unless the instance is online
}

func (i *DatabaseInstance) is(states ...postgres.State) bool {
	return i.Report != nil && slices.Contains(states, i.Report.State)
}

func (d *Database) object() Object { return Object{Class: ClassClone, Name: d.Name} }

// primary returns the instance that accepts writes, or nil.
func (d *Database) primary() *DatabaseInstance {
	for i := range d.Instances {
		if instance := &d.Instances[i]; instance.Promoted && instance.is(postgres.Primary) {
			return instance
		}
	}
	return nil
}

// nodesThat returns the nodes of the online instances for which is holds.
func (d *Database) nodesThat(is func(*postgres.Report) bool) (names []string) {
	for _, i := range d.Instances {
		if i.Report != nil && is(i.Report) {
			names = append(names, i.Node)
		}
	}
	return names
}

// Alone reports whether the primary has no synchronous standby. A strict primary keeps its last
// standbys in the record when they are gone, so its own report is not enough.
func (d *Database) Alone() bool {
	p := d.primary()
	return p != nil && (p.Report.Alone ||
		p.Report.Strict && d.nodesThat(func(r *postgres.Report) bool { return r.State == postgres.Streaming }) == nil)
}

// Refusal says why a database accepts no commits although its primary role is online, or returns "".
func (d *Database) Refusal() string {
	at := slices.IndexFunc(d.Instances, func(i DatabaseInstance) bool { return i.Promoted && i.Report != nil })
	if at < 0 || d.New {
		return ""
	}
	i := &d.Instances[at]
	switch {
	case !i.is(postgres.Primary):
		return "its server on " + i.Node + " accepted no writes"
	case i.Report.Strict && d.Alone():
		return "its commits waited for a synchronous standby"
	case slices.ContainsFunc(i.Report.Findings, func(f postgres.Finding) bool { return f.Kind == postgres.NoCommits }):
		return "its server on " + i.Node + " could not commit"
	}
	return ""
}

// judgeDatabase returns the problem that says that the primary is alone, or nil.
func (a *assessment) judgeDatabase(d *Database) *Problem {
	if a.creations[d.Name].note != nil {
		a.addDatabaseFindings(d)
		return nil
	}
	primary := d.primary()
	var cause *Problem // why a standby is missing
	for i := range d.Instances {
		instance := &d.Instances[i]
		if p := a.judgeInstance(d, instance, primary != nil); instance != primary {
			cause = cmp.Or(cause, p)
		}
	}
	a.addDatabaseFindings(d)
	a.addDatabaseNotes(d)
	if !d.Alone() || len(d.Instances) == 1 && !primary.Report.Strict { // one instance is a chosen risk
		return nil
	}
	kind, text := PrimaryAlone, fmt.Sprintf("clone %q has no synchronous standby", d.Name)
	detail := "new commits exist only on " + primary.Node + ", and no other instance can take over"
	if primary.Report.Strict {
		kind, detail = CommitsWait, "its commits wait"
	}
	if primary.Report.Strict && d.nodesThat(joins) == nil {
		detail += fmt.Sprintf(" (to accept them on %s alone, and lose them with it: clusctl clone set %s %s=%s)",
			primary.Node, reason.ShellQuote(d.Name), postgres.PropDurability, postgres.Available)
	}
	if cause != nil {
		cause.explain(kind, d.object())
		cause.Detail = join("; ", cause.Detail, text+", so "+detail)
		return cause
	}
	advice := "make sure that another instance is online, and wait until it has caught up"
	if len(d.Instances) == 1 {
		advice = "give the clone a second node"
	}
	return a.add(kind, d.object(), text, detail, advice)
}

// joins reports whether a standby is about to stream, with nothing in its way.
func joins(r *postgres.Report) bool {
	return r.Findings == nil && !r.Obstructed && (r.State == postgres.Starting || r.State == postgres.CatchingUp || r.State == postgres.Streaming)
}

// judgeInstance returns the problem that keeps an instance from its work, or nil. led says that the
// database has a primary.
func (a *assessment) judgeInstance(d *Database, i *DatabaseInstance, led bool) *Problem {
	if i.Report == nil {
		return cmp.Or(a.causeOf(i.Group), a.absent[i.Node])
	}
	var p *Problem
	detail, lines := output.Split(i.Report.Detail)
	state := join(": ", string(i.Report.State), detail)
	switch {
	case i.is(postgres.Broken):
		p = a.add(InstanceBroken, d.object(), fmt.Sprintf("the instance of clone %q on %s is broken", d.Name, i.Node), detail,
			"fix that; the instance keeps trying")
		if i.Promoted {
			p.explain(NoPrimary, d.object())
			p.Detail = join("; ", p.Detail, fmt.Sprintf("clone %q lacks its primary", d.Name))
		}
	case i.Promoted && !i.is(postgres.Primary):
		p = a.add(NoPrimary, d.object(), fmt.Sprintf("clone %q lacks its primary", d.Name),
			"the server on "+i.Node+" accepts no writes ("+state+")", "")
	case i.is(postgres.Copying, postgres.Rewinding, postgres.CatchingUp), led && !i.is(postgres.Primary, postgres.Streaming):
		p = a.add(NotStreaming, d.object(), fmt.Sprintf("the standby of clone %q on %s does not stream", d.Name, i.Node), state, "")
	default:
		return nil
	}
	p.Output = lines
	return p
}

// addDatabaseFindings adds what the instances have found. A kind of a later release is a warning.
func (a *assessment) addDatabaseFindings(d *Database) {
	var list []postgres.SharedFinding
	for _, i := range d.Instances {
		list = postgres.MergeFindings(list, i.Node, i.Report)
	}
	for _, f := range list {
		kind := Kind(f.Kind)
		if _, known := kinds[kind]; !known {
			kind = Other
		}
		a.add(kind, d.object(), fmt.Sprintf("database %q on %s", d.Name, join(", ", f.Nodes...)), f.Detail, f.Advice)
	}
}

func (a *assessment) addDatabaseNotes(d *Database) {
	a.noteAllow(d)
	if nodes := d.nodesThat(func(r *postgres.Report) bool { return r.PendingRestart }); nodes != nil {
		a.add(RestartPending, d.object(), fmt.Sprintf("restart pending: %q on %s", d.Name, join(", ", nodes...)),
			"a changed setting is not in effect", "run clusctl postgres restart "+reason.ShellQuote(d.Name))
	}
	for _, i := range d.Instances {
		if i.Report != nil && i.Report.Kept != "" {
			a.add(DirectoryKept, d.object(), fmt.Sprintf("kept directory: %q of %q on %s", i.Report.Kept, d.Name, i.Node),
				"it may hold commits that exist nowhere else", "save what you need, and run clusctl postgres discard "+reason.ShellQuote(d.Name))
		}
	}
}

// noteAllow names a database that admits no client from the cluster's networks, as after a move to
// another subnet. That is no problem, because all clients may be behind a router.
func (a *assessment) noteAllow(d *Database) {
	admitted := func(network netip.Prefix) bool { return slices.ContainsFunc(d.Allow, network.Overlaps) }
	if len(d.Networks) == 0 || slices.ContainsFunc(d.Networks, admitted) {
		return
	}
	list := func(networks []netip.Prefix) string {
		var words []string
		for _, n := range networks {
			words = append(words, n.String())
		}
		return join(",", words...)
	}
	a.add(NetworkNotAllowed, d.object(), fmt.Sprintf("database %q rejects clients from %s", d.Name, list(d.Networks)),
		"its Allow has no network of the cluster", fmt.Sprintf("if it has clients there, run clusctl clone set %s %s=%s",
			reason.ShellQuote(d.Name), postgres.PropAllow, list(slices.Concat(d.Allow, d.Networks))))
}

// stalledWithout returns the strict databases that accept commits now, and would have no standby
// without a node. The planner does not predict that, because their primary role would be online.
// known are the casualties that it does predict.
func (a *assessment) stalledWithout(node string, known []Casualty) (list []Casualty) {
	for i := range a.Databases {
		d := &a.Databases[i]
		if p := d.primary(); p == nil || !p.Report.Strict || d.Alone() {
			continue
		}
		able := d.nodesThat(func(r *postgres.Report) bool { return r.State != postgres.Broken })
		if len(able) != 2 || !slices.Contains(able, node) || slices.ContainsFunc(known, func(c Casualty) bool { return c.Primary == d.Name }) {
			continue
		}
		list = append(list, Casualty{
			Group: a.roles[d.Name], Primary: d.Name, Cause: LossReplica, Chosen: len(d.Instances) == 2,
			Why: "its Durability is strict, and commits would wait for a standby",
		})
	}
	return list
}

// databaseDoubt says why a database may not outlast a node, whatever its promotion scores promise,
// or returns "". known are the casualties that are certain.
func (a *assessment) databaseDoubt(node string, known []Casualty) string {
	for i := range a.Databases {
		d := &a.Databases[i]
		switch p := d.primary(); {
		case a.roles[d.Name] == "" || slices.ContainsFunc(known, func(c Casualty) bool { return c.Primary == d.Name }):
		case p == nil:
			return fmt.Sprintf("clone %q has no primary now", d.Name)
		case p.Node == node && d.nodesThat(couldServe) == nil:
			return fmt.Sprintf("no standby of clone %q is fit to take over", d.Name)
		}
	}
	return ""
}

// couldServe reports whether a standby could be promoted, and would then serve all clients.
func couldServe(r *postgres.Report) bool {
	unfit := []postgres.FindingKind{postgres.NoCommits, postgres.DataDamaged, postgres.MissingOnNode, postgres.CollationChanged}
	return r.Synchronous && r.State != postgres.Broken &&
		!slices.ContainsFunc(r.Findings, func(f postgres.Finding) bool { return slices.Contains(unfit, f.Kind) })
}

func (a *assessment) noteNewDatabases() {
	for i := range a.Databases {
		d := &a.Databases[i]
		if !d.New || slices.ContainsFunc(d.Instances, func(i DatabaseInstance) bool { return !a.builds(i) }) {
			continue
		}
		var steps []string
		for _, instance := range d.Instances {
			if instance.Report != nil {
				steps = append(steps, instance.Node+": "+instance.Report.Summary())
			}
		}
		a.noteCreation(d.object(), "database", join("; ", steps...), slices.ContainsFunc(d.Instances, func(i DatabaseInstance) bool { return i.Promoted }))
	}
}

// builds reports whether an instance of a new database does what it should.
func (a *assessment) builds(i DatabaseInstance) bool {
	r := i.Report
	if !a.undisturbed(i.Node, i.Group, r != nil) {
		return false
	}
	return r == nil || r.State != postgres.Broken && !r.Obstructed
}

// DatabaseUpkeep lists the findings of a database that make neither a failover nor a drain riskier.
var DatabaseUpkeep = []Kind{
	Kind(postgres.SettingIgnored), Kind(postgres.SettingsDiffer), Kind(postgres.WALRetained),
	Kind(postgres.BackupOld), Kind(postgres.BackupFailing), Kind(postgres.ApplicationMissing),
}
