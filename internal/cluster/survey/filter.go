package survey

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"clusd/internal/cluster/audit"
)

// MaxEntries is the largest Filter.Limit.
const MaxEntries = 1000

// maxFilterText limits the texts of a filter, in characters.
const maxFilterText = 256

// levels lists the log levels in rising order.
var levels = []string{"trace", "debug", "info", "warn", "error", "fatal", "panic"}

// Filter selects entries. A zero field matches all, except Limit.
type Filter struct {
	Since, Until time.Time // both are included
	Text         string    // a part of the entry, in any letter case
	Limit        int

	Level string // log only: the least level

	Account string // audit only: a name or a SID
	Refused bool   // audit only: denied calls and refused logons
}

// Check explains why a filter is invalid.
func (f *Filter) Check() error {
	switch {
	case f.Limit < 1 || f.Limit > MaxEntries:
		return fmt.Errorf("limit takes a number from 1 to %d", MaxEntries)
	case max(utf8.RuneCountInString(f.Text), utf8.RuneCountInString(f.Account)) > maxFilterText:
		return fmt.Errorf("text and account take at most %d characters", maxFilterText)
	case f.Level != "" && rank(f.Level) < 0:
		return fmt.Errorf("level takes trace, debug, info, warn or error, not %.40q", f.Level)
	case !f.Until.IsZero() && f.Until.Before(f.Since):
		return errors.New("until is earlier than since")
	}
	return nil
}

func rank(level string) int { return slices.Index(levels, strings.ToLower(level)) }

func (f *Filter) matches(at time.Time, texts ...string) bool {
	if at.Before(f.Since) || !f.Until.IsZero() && at.After(f.Until) {
		return false
	}
	wanted := strings.ToLower(f.Text)
	return slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(strings.ToLower(text), wanted) })
}

func (f *Filter) matchesLog(e LogEntry) bool {
	return rank(e.Level) >= rank(f.Level) && f.matches(e.Time, e.Text, e.Subsystem)
}

func (f *Filter) matchesAudit(e audit.Entry) bool {
	refused := e.Outcome == string(audit.Denied) || e.Outcome == string(audit.Refused)
	return (f.Account == "" || e.Who.Is(f.Account)) && (refused || !f.Refused) &&
		f.matches(e.Time, e.What, e.Who.User, e.Who.Call, e.Who.Remote)
}
