package audit

import (
	"slices"
	"strings"
	"time"

	"clusd/clusdb/registry"
)

// Entry is one change, request or refusal, as read from the history or from an audit file.
type Entry struct {
	Time    time.Time
	Who     registry.Who
	Outcome string // changed, denied, refused or asked (`clusctl why` shows the result)
	What    string
	Node    string `json:",omitempty"` // in a list from several nodes: the one whose file has the entry
}

// When returns the time of the entry.
func (e Entry) When() time.Time { return e.Time }

// WithoutTwins removes the entries from a list that a file has too. A deletion is both in the history
// and in a file. The entry of the file is better, because it names what was deleted with the object.
func WithoutTwins(list, ofFile []Entry) []Entry {
	type change struct{ remote, call, action string }
	changeOf := func(e Entry) change {
		action, _, _ := strings.Cut(e.What, " (")
		return change{e.Who.Remote, e.Who.Call, action}
	}
	twins := map[change]int{}
	for _, e := range ofFile {
		if e.Outcome == string(Changed) && e.Who.Remote != "" {
			twins[changeOf(e)]++
		}
	}
	return slices.DeleteFunc(list, func(e Entry) bool {
		if e.Outcome != string(Changed) || twins[changeOf(e)] == 0 {
			return false
		}
		twins[changeOf(e)]--
		return true
	})
}
