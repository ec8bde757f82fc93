package health

import (
	"fmt"
	"slices"

	"clusd/internal/api/drbd"
	"clusd/internal/api/postgres"
)

// This file recognizes databases and disks that are being created. They lack a primary or a standby,
// and that ends by itself. Any fault of a node or an instance makes the usual rules apply.

// noteCreations adds a note for each such clone.
func (a *assessment) noteCreations() {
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
	for i := range a.Disks {
		d := &a.Disks[i]
		reportable := func(c DiskCopy) bool {
			return !a.undisturbed(c.Node, c.Group, c.runs()) || c.runs() && (c.Report.State == drbd.Broken || c.Report.State == drbd.Resyncing)
		}
		if d.New && d.Missing == nil && !slices.ContainsFunc(d.Copies, reportable) {
			a.noteCreation(d.object(), "disk", "", false)
		}
	}
}

// creation is the note on a clone that is being created.
type creation struct {
	note     *Problem
	promoted bool
}

func (a *assessment) noteCreation(o Object, what, detail string, promoted bool) {
	a.creations[o.Name] = creation{a.add(BeingCreated, o, fmt.Sprintf("being created: %s %q", what, o.Name), detail, ""), promoted}
}

// awaitedCreation returns the note on the creation for which the primary role of a group waits, or
// nil.
func (a *assessment) awaitedCreation(g *Group) *Problem {
	if c := a.creations[g.Role]; g.Lacking && !c.promoted {
		return c.note
	}
	return nil
}

// builds reports whether an instance of a new database does what it should.
func (a *assessment) builds(i DatabaseInstance) bool {
	r := i.Report
	if !a.undisturbed(i.Node, i.Group, r != nil) {
		return false
	}
	return r == nil || r.State != postgres.Broken && !r.Obstructed
}

// undisturbed reports whether an instance runs or starts, on a node that is up.
func (a *assessment) undisturbed(node, group string, online bool) bool {
	return a.absent[node] == nil && a.causeOf(group) == nil && (online || a.starts(group))
}

// starts reports whether the group of an instance is coming online.
func (a *assessment) starts(group string) bool {
	g := a.groups[group]
	return g != nil && g.Lacking && g.State == "Pending"
}
