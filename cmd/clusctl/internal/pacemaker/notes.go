package pacemaker

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Kind says what a note means for the user. A lower kind is more dangerous.
type Kind int

// The kinds of notes.
const (
	LeftOut  Kind = iota // a resource or a constraint is missing
	Changed              // a resource or a constraint allows or prevents something else
	Fencing              // a lost node is fenced in another way, or not at all
	Setting              // an option, a meta attribute or an operation is missing or differs
	Detail               // a constraint holds, but with more restarts or on another allowed node
	Advice               // the behaviour is the same, and the user has something to do or to know
	NoEffect             // options that do not affect resources
)

// Heading returns the title of the notes of a kind.
func (k Kind) Heading() string {
	return [...]string{
		"Resources and constraints that are left out", "Resources and constraints that change their meaning", "Fencing",
		"Settings that are left out or differ", "Constraints that hold, with other restarts or placement", "To check", "Without effect",
	}[k]
}

// Note tells the user about one part of the CIB.
type Note struct {
	Line int
	Kind Kind
	Lost bool // the manifest lacks the part; otherwise the user must check it
	Text string
}

func (n Note) String() string { return fmt.Sprintf("line %d: %s", n.Line, n.Text) }

// drop reports that e is left out.
func (c *converter) drop(kind Kind, e *element, format string, args ...any) {
	e.settled = true
	c.add(Note{e.line, kind, true, fmt.Sprintf("%s is left out: %s", e, fmt.Sprintf(format, args...))})
}

// note reports that e is converted, but needs attention.
func (c *converter) note(kind Kind, e *element, format string, args ...any) {
	c.add(Note{e.line, kind, false, fmt.Sprintf("%s: %s", e, fmt.Sprintf(format, args...))})
}

func (c *converter) add(n Note) {
	const cost = 10 // a note takes more memory than a step
	if !c.noted[n] && c.spend(cost) {
		c.noted[n], c.notes = true, append(c.notes, n)
	}
}

// ignore lists the settings with these names as without effect.
func (c *converter) ignore(s settings, names ...string) {
	for _, name := range names {
		if s.take(name); s[name] != nil {
			c.idle(s[name][0], name)
		}
	}
}

// idle lists a part of e as without effect.
func (c *converter) idle(e *element, what string) {
	c.idleLine, c.idleParts = min(cmp.Or(c.idleLine, e.line), e.line), append(c.idleParts, what)
}

// heldAttribute is a node attribute that no node has. A group or clone that needs it cannot start.
const heldAttribute = "import-incomplete"

// hold keeps a group or clone from starting, because it would run without something that it needs.
func (c *converter) hold(u *unit, e *element, format string, args ...any) {
	u.require(heldAttribute)
	c.note(Changed, e, "%q cannot start until you remove %s from its needsAttributes, because %s", u.name, heldAttribute, fmt.Sprintf(format, args...))
}

// report returns all notes, the most dangerous first.
func (c *converter) report(root *element) []Note {
	root.unused(func(e *element, what string) {
		c.add(Note{e.line, kindOfUnused(e), true, what + " is left out: it has no counterpart"})
	})
	if slices.Sort(c.idleParts); c.idleParts != nil {
		c.add(Note{c.idleLine, NoEffect, true, "left out: " + strings.Join(slices.Compact(c.idleParts), ", ")})
	}
	slices.SortStableFunc(c.notes, func(a, b Note) int { return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Line, b.Line)) })
	return c.notes
}

// kindOfUnused judges an element, or an attribute of it, that the conversion does not know.
func kindOfUnused(e *element) Kind {
	if !e.used && oneOf(e.parent.name, "resources", "constraints") {
		return LeftOut
	}
	for above := e; above != nil; above = above.parent {
		switch {
		case above.name == "constraints":
			return Changed
		case above.name == "fencing-topology", above.peek("class") == "stonith":
			return Fencing
		}
	}
	return Setting
}
