package postgres

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// ChooseBackup returns the backup from which a restore to a time begins. The zero time is the end
// of the archive.
func ChooseBackup(list []Backup, target, now time.Time) (Backup, error) {
	switch {
	case len(list) == 0:
		return Backup{}, errors.New("the repository has no backup")
	case target.After(now):
		return Backup{}, fmt.Errorf("%s is in the future: give no time to restore all that is archived", target.Format(time.RFC3339))
	}
	for _, b := range slices.Backward(list) {
		if target.IsZero() || !target.Before(b.Ended) {
			return b, nil
		}
	}
	return Backup{}, fmt.Errorf("%s is before the oldest backup: the earliest time to restore is %s",
		target.Format(time.RFC3339), list[0].Ended.Format(time.RFC3339))
}
