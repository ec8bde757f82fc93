package postgres

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// RestoreTarget says where a restore stops. The zero value is the end of the archive.
type RestoreTarget struct {
	Time time.Time // the last commit that it has is not later
	LSN  LSN       // it has the commits that begin before this position
}

// IsEnd reports whether the restore takes all that is archived.
func (t RestoreTarget) IsEnd() bool { return t.Time.IsZero() && t.LSN == 0 }

// String returns a position as PostgreSQL writes it.
func (l LSN) String() string { return fmt.Sprintf("%X/%X", uint64(l)>>32, uint32(l)) }

// ParseLSN parses a position such as 0/16B3748. It returns 0 for other texts, such as a NULL.
func ParseLSN(text string) LSN {
	first, second, _ := strings.Cut(text, "/")
	high, highErr := strconv.ParseUint(first, 16, 32)
	low, lowErr := strconv.ParseUint(second, 16, 32)
	if highErr != nil || lowErr != nil {
		return 0
	}
	return LSN(high<<32 | low)
}

// ParseRestoreTarget parses an LSN, or what ParseRestoreTime takes. Both share one field in
// requests and one property, so that a node of an earlier release refuses an LSN instead of
// ignoring it.
func ParseRestoreTarget(text string) (t RestoreTarget, err error) {
	if t.LSN = ParseLSN(strings.TrimSpace(text)); t.LSN == 0 {
		t.Time, err = ParseRestoreTime(text)
	}
	return t, err
}

// TargetText returns the text for ParseRestoreTarget from the two options of a front end.
func TargetText(moment, lsn string) (string, error) {
	switch {
	case lsn == "":
		return moment, nil
	case moment != "":
		return "", errors.New("give either a time or an LSN")
	case ParseLSN(strings.TrimSpace(lsn)) == 0:
		return "", fmt.Errorf("%q is not an LSN, such as 0/16B3748", lsn)
	}
	return lsn, nil
}

// BackupsOf returns the backups of one DataState.
func BackupsOf(list []Backup, state string) ([]Backup, error) {
	own := slices.DeleteFunc(slices.Clone(list), func(b Backup) bool { return !strings.EqualFold(StateID(EpochOf(b.Stanza)), state) })
	if len(own) == 0 {
		return nil, fmt.Errorf("the repository has no backup of the state %q: see clusctl postgres history", state)
	}
	return own, nil
}

// backupsBefore returns the backups of the newest series from which a restore can stop at a
// position. The positions of two series cannot be compared.
func backupsBefore(list []Backup, newest string, target LSN) ([]Backup, error) {
	newest = cmp.Or(newest, list[len(list)-1].Stanza)
	own := slices.DeleteFunc(slices.Clone(list), func(b Backup) bool { return b.Stanza != newest })
	if len(own) == 0 {
		return nil, fmt.Errorf("there is no backup since %s: name the state that has that LSN", dataReplaced)
	}
	if target < own[0].EndLSN {
		return nil, fmt.Errorf("%s is before the oldest backup: the earliest LSN to restore is %s", target, own[0].EndLSN)
	}
	return slices.DeleteFunc(own, func(b Backup) bool { return target < b.EndLSN }), nil
}
