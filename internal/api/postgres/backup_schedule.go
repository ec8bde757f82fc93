package postgres

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// The properties of a clone that concern backups, besides those of its repositories.
const (
	PropBackupRepository     = ForBackup + FieldRepository  // "" turns backups off
	PropBackupSchedule       = "BackupSchedule"             // see ParseSchedule
	PropBackupFullSchedule   = "BackupFullSchedule"         // when a scheduled backup is a full one
	PropBackupVerifySchedule = "BackupVerifySchedule"       // when the repository is verified, or VerifyOff
	PropBackupKeep           = "BackupKeep"                 // DWORD: the number of full backups that are kept
	PropBackupKeepTime       = "BackupKeepTime"             // how far back a restore must reach; see ParseKeepTime
	PropRestoreRepository    = ForRestore + FieldRepository // has no effect once the database exists
	PropRestoreTime          = "RestoreTime"                // see ParseRestoreTarget
)

// Defaults and limits of those properties.
const (
	DefaultBackupSchedule       = "24h"
	DefaultBackupFullSchedule   = "7d"
	DefaultBackupVerifySchedule = "7d"
	DefaultBackupKeep           = 2
	MaxBackupKeep               = 10000
)

// VerifyOff is the value of PropBackupVerifySchedule with which no backup is read back.
const VerifyOff = "off"

const day = 24 * time.Hour

// Schedule says when backups are due.
type Schedule struct {
	Every time.Duration
	at    time.Time // one of the due times, or zero if Every counts from the last backup
}

// ParseSchedule parses an interval such as 6h or 7d, a daily time in UTC such as 02:30, or a weekly
// one such as "Sun 02:30".
func ParseSchedule(text string) (Schedule, error) {
	words := strings.Fields(strings.ToLower(text))
	rest := strings.Join(words, " ")
	s := Schedule{day, time.Date(2000, time.January, 2, 0, 0, 0, 0, time.UTC)} // a Sunday
	for d := range 7 {
		if name := strings.ToLower(time.Weekday(d).String()); len(words) == 2 && (words[0] == name || words[0] == name[:3]) {
			s, rest = Schedule{7 * day, s.at.AddDate(0, 0, d)}, words[1]
		}
	}
	if clock, err := time.Parse("15:04", rest); err == nil {
		s.at = s.at.Add(clock.Sub(clock.Truncate(day)))
		return s, nil
	}
	every := parseInterval(rest)
	if len(words) != 1 || every < time.Second || every > 365*day {
		return Schedule{}, fmt.Errorf(`%q is not a schedule: give an interval from 1s to 365d, or a time in UTC such as 02:30 or "Sun 02:30"`, text)
	}
	return Schedule{Every: every}, nil
}

// parseInterval parses a text such as 6h or 7d. It returns 0 for other texts.
func parseInterval(text string) time.Duration {
	if days, err := strconv.ParseUint(strings.TrimSuffix(text, "d"), 10, 16); err == nil && strings.HasSuffix(text, "d") {
		return time.Duration(days) * day
	}
	interval, _ := time.ParseDuration(text) // it is 0 after an error
	return interval
}

// KeepTimeOff is the value of PropBackupKeepTime with which only PropBackupKeep counts, as with "".
const KeepTimeOff = "off"

// ParseKeepTime parses a time such as 30d.
func ParseKeepTime(text string) (time.Duration, error) {
	const longest = 36500 * day
	plain := strings.ToLower(strings.TrimSpace(text))
	if plain == "" || plain == KeepTimeOff {
		return 0, nil
	}
	if keep := parseInterval(plain); keep >= time.Second && keep <= longest {
		return keep, nil
	}
	return 0, fmt.Errorf("%q is not a time from 1s to 36500d, such as 30d, or %s", text, KeepTimeOff)
}

// Next returns when the backup is due that follows one which began at last.
func (s Schedule) Next(last time.Time) time.Time {
	if s.at.IsZero() || last.Before(s.at) {
		return last.Add(s.Every)
	}
	return last.Add(s.Every - last.Sub(s.at)%s.Every)
}

// ParseRestoreTime parses a time with its zone, as RFC 3339 or PostgreSQL writes it. "" is the zero
// time, which stands for the end of the archive.
func ParseRestoreTime(text string) (time.Time, error) {
	if text = strings.TrimSpace(text); text == "" {
		return time.Time{}, nil
	}
	for _, clock := range []string{"T15:04:05", " 15:04:05", "T15:04", " 15:04"} {
		for _, zone := range []string{"Z07:00", "Z0700", "Z07", " Z07:00", " Z0700", " Z07", " UTC"} {
			if t, err := time.Parse(time.DateOnly+clock+zone, text); err == nil && t.Unix() > 0 && t.Year() < 9999 {
				return t.UTC(), nil
			}
		}
	}
	return time.Time{}, fmt.Errorf("%q is not a time with a zone, such as 2030-01-31T14:05:00Z or 2030-01-31 15:05:00+01", text)
}

// BackupConfig has the text properties of a clone that concern backups.
type BackupConfig struct {
	Repository     Repository
	Schedule, Full Schedule
	Verify         Schedule      // zero for VerifyOff
	Source         Repository    // of a restore
	Target         RestoreTarget // likewise
	KeepTime       time.Duration // 0 if only the number of backups counts
}

// ParseBackupConfig checks those properties, and their combination.
func ParseBackupConfig(property func(name string) string) (c BackupConfig, err error) {
	if c.Repository, err = ParseRepository(ForBackup, property); err != nil {
		return c, err
	}
	if c.Source, err = ParseRepository(ForRestore, property); err != nil {
		return c, err
	}
	if c.Schedule, err = ParseSchedule(cmp.Or(property(PropBackupSchedule), DefaultBackupSchedule)); err != nil {
		return c, fmt.Errorf("property %s: %w", PropBackupSchedule, err)
	}
	if c.Full, err = ParseSchedule(cmp.Or(property(PropBackupFullSchedule), DefaultBackupFullSchedule)); err != nil {
		return c, fmt.Errorf("property %s: %w", PropBackupFullSchedule, err)
	}
	if text := property(PropBackupVerifySchedule); !strings.EqualFold(strings.TrimSpace(text), VerifyOff) {
		if c.Verify, err = ParseSchedule(cmp.Or(text, DefaultBackupVerifySchedule)); err != nil {
			return c, fmt.Errorf("property %s: %w, or %s", PropBackupVerifySchedule, err, VerifyOff)
		}
	}
	if c.KeepTime, err = ParseKeepTime(property(PropBackupKeepTime)); err != nil {
		return c, fmt.Errorf("property %s: %w", PropBackupKeepTime, err)
	}
	if c.Target, err = ParseRestoreTarget(property(PropRestoreTime)); err != nil {
		return c, fmt.Errorf("property %s: %w", PropRestoreTime, err)
	}
	switch restores := c.Source.Location != ""; {
	case !restores && !c.Target.IsEnd():
		err = fmt.Errorf("property %s needs %s", PropRestoreTime, PropRestoreRepository)
	case restores && property(PropAdopt) != "":
		err = fmt.Errorf("the properties %s and %s exclude each other", PropAdopt, PropRestoreRepository)
	case restores && c.Source.Place() == c.Repository.Place():
		err = fmt.Errorf("property %s: a restored database needs a repository of its own", PropBackupRepository)
	}
	return c, err
}
