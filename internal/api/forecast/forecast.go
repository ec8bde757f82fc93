// Package forecast describes what a change or a failure would do to a cluster. Every dry run,
// question and what-if shows this one result.
package forecast

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"clusd/internal/api/migration"
	"clusd/internal/api/reason"
	"clusd/opnums/win32"
)

// Forecast is the difference between the cluster with a change and without it. It assumes that
// every start and stop succeeds, except on a node that has reported that it is not ready.
type Forecast struct {
	Groups      []Group       `json:"groups"` // sorted by name
	KeepsQuorum bool          `json:"keepsQuorum"`
	Unprotected []Unprotected `json:"unprotected,omitempty"`
	Warnings    []string      `json:"warnings,omitempty"` // sentences, also about Unprotected
	Copies      []string      `json:"copies,omitempty"`   // those of Warnings about the running copies that a start stops
	Refused     *reason.Error `json:"refused,omitempty"`
}

// Group is a group that would move, restart, change its state or be deleted.
type Group struct {
	ID    string `json:"id"`
	Name  string `json:"group"`
	From  string `json:"from"`
	To    string `json:"to"`
	State string `json:"state"`
	Why   string `json:"why,omitempty"` // why it would move, followed by NotOnline

	Outage    bool   `json:"outage"`              // it would be online without the change
	NotOnline string `json:"notOnline,omitempty"` // why it would not be online

	// If running guests would start again, Migration is the worst kind of their moves. Guests says
	// what would happen to each, and why.
	Migration migration.Kind `json:"migration,omitempty"`
	Guests    string         `json:"guests,omitempty"`
}

// Unprotected is a group that would run, but would no longer survive a failure.
type Unprotected struct {
	Group string `json:"group"`
	Why   string `json:"why"`
}

// New returns the forecast of a change without effects.
func New() *Forecast { return &Forecast{Groups: []Group{}, KeepsQuorum: true} }

// Empty reports whether the forecast names no effect.
func (f *Forecast) Empty() bool {
	return len(f.Groups) == 0 && len(f.Warnings) == 0 && f.KeepsQuorum && f.Refused == nil
}

// SameEffects reports whether two forecasts name the same effects, whatever reasons they give.
func (f *Forecast) SameEffects(other *Forecast) bool {
	same := func(a, b Group) bool {
		a.Why, a.NotOnline, a.Guests = b.Why, b.NotOnline, b.Guests
		return a == b
	}
	return f.KeepsQuorum == other.KeepsQuorum && slices.EqualFunc(f.Groups, other.Groups, same) && slices.Equal(f.Warnings, other.Warnings)
}

// NoteReply takes the planner's reply to a supposed request, which may be a refusal.
func (f *Forecast) NoteReply(code uint32, text string, next reason.Step) {
	if status := win32.Status(code); status != 0 && status != win32.ErrIOPending {
		f.Refused = &reason.Error{Status: status, Text: cmp.Or(text, status.Error()), Next: next}
	}
}

// Stops returns a line for each group that a change stops or whose guests it reboots, for a change
// that is being made.
func (f *Forecast) Stops() (lines []string) {
	for _, g := range f.Groups {
		if g.Outage {
			lines = append(lines, fmt.Sprintf("group %q stops: %s", g.Name, g.NotOnline))
		}
	}
	return append(lines, f.Reboots()...)
}

// Reboots returns a line for each group with a running guest that would boot again.
func (f *Forecast) Reboots() (lines []string) {
	for _, g := range f.Groups {
		if g.Migration == migration.None {
			lines = append(lines, fmt.Sprintf("group %q: %s", g.Name, g.Guests))
		}
	}
	return lines
}

// LoseQuorum replaces the effects: without quorum, all running groups stop where they are.
func (f *Forecast) LoseQuorum(running []Group) {
	const why = "the cluster would lose quorum"
	*f = Forecast{Groups: []Group{}}
	for _, g := range running {
		f.Groups = append(f.Groups, Group{ID: g.ID, Name: g.Name, From: g.From, To: g.From, State: "Offline", Why: why, Outage: true, NotOnline: why})
	}
}

// SetUnprotected stores the list, and adds one warning for the groups of each reason.
func (f *Forecast) SetUnprotected(list []Unprotected) {
	f.Unprotected = list
	var reasons []string
	groups := map[string][]string{}
	for _, u := range list {
		if groups[u.Why] == nil {
			reasons = append(reasons, u.Why)
		}
		groups[u.Why] = append(groups[u.Why], strconv.Quote(u.Group))
	}
	for _, why := range reasons {
		subject := "Group "
		if len(groups[why]) > 1 {
			subject = "Each of the groups "
		}
		f.Warnings = append(f.Warnings, subject+Some(groups[why])+" would lose its protection: "+why+".")
	}
}

// Some lists the first names, and counts the others.
func Some(names []string) string {
	const maxNames = 10
	if len(names) <= maxNames {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNames], ", "), len(names)-maxNames)
}
