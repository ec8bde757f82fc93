package health

import "fmt"

// This file recognizes databases and disks that are being created. They lack a primary or a standby,
// and that ends by itself. Any fault of a node or an instance makes the usual rules apply.

// noteCreations adds a note for each such clone.
func (a *assessment) noteCreations() {
	a.noteNewDatabases()
	a.noteNewDisks()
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

// undisturbed reports whether an instance runs or starts, on a node that is up.
func (a *assessment) undisturbed(node, group string, online bool) bool {
	return a.absent[node] == nil && a.causeOf(group) == nil && (online || a.starts(group))
}

// starts reports whether the group of an instance is coming online.
func (a *assessment) starts(group string) bool {
	g := a.groups[group]
	return g != nil && g.Lacking && g.State == "Pending"
}
