package backrest

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Verdict is the result of pgbackrest verify, whose exit status ignores damage.
type Verdict struct {
	Valid      []string // the labels of the backups whose files are sound
	DamagedWAL []string // sorted
}

// Verify reads all backups and WAL of the stanza.
func (b Tool) Verify(ctx context.Context) (Verdict, error) {
	words := b.Command("verify", b.StanzaFlag(), "--output=text", "--verbose", "--log-level-stderr=info")
	out, log, err := b.execute(ctx, "", append([]string{"/usr/bin/nice"}, words...)...)
	if err == nil {
		return parseVerdict(out, log)
	}
	if _, cause, found := strings.Cut(log, "ERROR:"); found {
		err = errors.New(Cause("ERROR:"+cause, b.Repository))
	}
	return Verdict{}, err
}

var (
	verifiedBackup  = regexp.MustCompile(`(?m)^\s*backup: (\S+), status: ([^,]+),`)
	verifiedArchive = regexp.MustCompile(`total WAL checked: (\d+), total valid WAL: (\d+)`)
	invalidSegment  = regexp.MustCompile(`(?:invalid \w+|file missing) '?[\d.]+-\d+/[0-9A-F]{16}/([0-9A-F]{24})-`)
)

// parseVerdict reads the summary, and the log that alone names the damaged segments.
func parseVerdict(summary, log string) (v Verdict, err error) {
	backups := verifiedBackup.FindAllStringSubmatch(summary, -1)
	for _, match := range backups {
		if match[2] == "valid" {
			v.Valid = append(v.Valid, match[1])
		}
	}
	for _, match := range invalidSegment.FindAllStringSubmatch(log, -1) {
		v.DamagedWAL = append(v.DamagedWAL, match[1])
	}
	slices.Sort(v.DamagedWAL)
	unexplained := v.DamagedWAL == nil && slices.ContainsFunc(verifiedArchive.FindAllStringSubmatch(summary, -1), func(match []string) bool {
		return match[1] != match[2]
	})
	none := strings.Contains(summary, "backup: none found") || strings.Contains(summary, "no archives or backups")
	if unexplained || backups == nil && !none {
		return v, fmt.Errorf("unknown result of pgbackrest verify: %.200q", strings.Join(strings.Fields(summary), " "))
	}
	return v, nil
}
