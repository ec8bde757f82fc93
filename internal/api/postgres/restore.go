package postgres

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"
)

// RestorePlan says from which backups a restore can reach its target.
type RestorePlan struct {
	// Backups are of one stanza, in the order in which to try them: the newest first, but those that
	// are known to be damaged last.
	Backups  []Backup
	Earliest time.Time // when the newest of them has ended
	// Successor is a clause about the epoch that follows the stanza, or "" if there is none.
	Successor string
}

const dataReplaced = "a forced promotion, a restore or an upgrade has replaced the data"

// PlanRestore plans a restore. list has the oldest backup first. newest is the stanza of the newest
// epoch, or "" if that is unknown.
func PlanRestore(list []Backup, newest string, target RestoreTarget, now time.Time) (_ RestorePlan, err error) {
	if target.LSN != 0 && len(list) > 0 {
		if list, err = backupsBefore(list, newest, target.LSN); err != nil {
			return RestorePlan{}, err
		}
	}
	return planByTime(list, newest, target.Time, now)
}

func planByTime(list []Backup, newest string, target, now time.Time) (RestorePlan, error) {
	switch {
	case len(list) == 0:
		return RestorePlan{}, errors.New("the repository has no backup")
	case target.After(now):
		return RestorePlan{}, fmt.Errorf("%s is in the future: give no time to restore all that is archived", target.Format(time.RFC3339))
	case !target.IsZero() && target.Before(list[0].Ended):
		return RestorePlan{}, fmt.Errorf("%s is before the oldest backup: the earliest time to restore is %s",
			target.Format(time.RFC3339), list[0].Ended.Format(time.RFC3339))
	}
	usable := slices.DeleteFunc(slices.Clone(list), func(b Backup) bool {
		if target.IsZero() {
			return newest != "" && b.Stanza != newest
		}
		return target.Before(b.Ended)
	})
	if len(usable) == 0 {
		return RestorePlan{}, fmt.Errorf("there is no backup since %s: take one, name an earlier state, or give the time %s or a later one before that event",
			dataReplaced, list[len(list)-1].Ended.Format(time.RFC3339))
	}
	last := usable[len(usable)-1]
	plan := RestorePlan{Earliest: last.Ended}
	for _, damaged := range []bool{false, true} {
		for _, b := range slices.Backward(usable) {
			if b.Stanza == last.Stanza && (b.Damaged || b.Unusable != "") == damaged {
				plan.Backups = append(plan.Backups, b)
			}
		}
	}
	next := slices.IndexFunc(list, func(b Backup) bool { return b.Ended.After(last.Ended) })
	switch {
	case next >= 0 && list[next].Stanza != last.Stanza:
		plan.Successor = fmt.Sprintf("then %s, and the next backup is of %s", dataReplaced, list[next].Ended.Format(time.RFC3339))
	case next < 0 && newest != "" && newest != last.Stanza:
		plan.Successor = "then " + dataReplaced + ", and no backup has followed"
	}
	return plan, nil
}

// ChooseBackup returns the backup with which a restore begins; see PlanRestore.
func ChooseBackup(list []Backup, target RestoreTarget, now time.Time) (Backup, error) {
	plan, err := PlanRestore(list, "", target, now)
	if err != nil {
		return Backup{}, err
	}
	return plan.Backups[0], nil
}

// RestoreTest asks for a restore into a scratch directory, which is removed afterwards. Repeat it
// with the same Token while the answer is Pending. A test ends if nobody asks for two minutes.
type RestoreTest struct {
	Name  string `json:"name"`           // of the clone
	Token string `json:"token"`          // 1 to 64 letters and digits, new for each test
	Time  string `json:"time,omitempty"` // see ParseRestoreTarget
	Node  string `json:"node,omitempty"` // by default a standby; repeat the call with that of the answer

	// The server sets these for the instance. Without Begin, the instance only answers for a test
	// that it knows. It repeats Warning in its result.
	Begin   bool   `json:"begin,omitempty"`
	Warning string `json:"warning,omitempty"`
}

var testToken = regexp.MustCompile(`^[A-Za-z0-9]{1,64}$`)

// Target checks the request, and returns its target.
func (t RestoreTest) Target() (RestoreTarget, error) {
	if !testToken.MatchString(t.Token) {
		return RestoreTarget{}, errors.New("the token must have 1 to 64 letters and digits")
	}
	return ParseRestoreTarget(t.Time)
}

// RestoreTestAnswer is the state or the result of a RestoreTest.
type RestoreTestAnswer struct {
	Node     string `json:"node,omitempty"`
	Pending  bool   `json:"pending,omitempty"`
	Progress string `json:"progress,omitempty"` // while it is pending

	Backup     Backup    `json:"backup,omitzero"`     // from which the restore has succeeded
	LastCommit time.Time `json:"lastCommit,omitzero"` // zero if no commit was replayed
	Seconds    float64   `json:"seconds,omitempty"`   // that the restore has taken
	Skipped    []string  `json:"skipped,omitempty"`   // clauses that say why other backups have failed
	Warning    string    `json:"warning,omitempty"`   // why the archive may lack the newest commits

	// Only an instance sets these. Fault is a clause that says why the test has failed, and Unknown
	// says that it has not begun.
	Fault   string `json:"fault,omitempty"`
	Unknown bool   `json:"unknown,omitempty"`
}
