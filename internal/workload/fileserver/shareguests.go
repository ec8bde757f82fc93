package fileserver

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"golang.org/x/sys/unix"

	"clusd/internal/host/atomicfile"
	"clusd/internal/workload/tool"
	"clusd/resmon/types"
)

// guestsFile is included by a server's smb.conf. It has withGuests while a share admits guests.
const guestsFile = "guests.conf"

// withoutGuests makes a wrong name a failed logon. It also closes IPC$ to strangers, who would
// otherwise learn the names of users. With "restrict anonymous = 1", they could still look up SIDs.
var withoutGuests = []string{"map to guest = Never", "restrict anonymous = 2"}

// withGuests makes a wrong name a guest. IPC$ stays closed.
const withGuests = "map to guest = Bad User\n"

// guestLine matches a share for guests in the output of "net conf list", which has no synonyms.
var guestLine = regexp.MustCompile(`(?im)^\s*guest ok = (yes|true|on|1)\s*$`)

// updateGuests makes the server admit guests if any of its shares does. Call it after a change of
// the registry.
func (s *share) updateGuests(ctx context.Context) error {
	p := s.resource.Properties
	if s.config() == ownConfig {
		return nil
	}
	file := filepath.Join(filepath.Dir(s.config()), guestsFile)
	before, _ := os.ReadFile(file) // it is missing until a share admits guests
	if len(before) == 0 && p.Number("GuestAccess") == 0 && len(p.Texts("Options")) == 0 {
		return nil
	}
	dir, err := os.Open(filepath.Dir(file))
	if err != nil {
		return err
	}
	defer func() { _ = dir.Close() }() // this unlocks it, and nothing was written
	if err = waitUntil(ctx, func() bool { return unix.Flock(int(dir.Fd()), unix.LOCK_EX|unix.LOCK_NB) == nil }); err != nil {
		return err
	}
	shares, err := s.net(ctx, "list")
	if err != nil {
		return err
	}
	text := ""
	if guestLine.MatchString(shares) {
		text = withGuests
	}
	if before, _ = os.ReadFile(file); string(before) == text {
		return nil
	}
	if err = atomicfile.WriteVolatile(file, []byte(text), 0o600); err != nil {
		return err
	}
	_, _ = tool.Run(ctx, s.env, "smbcontrol", "-s", s.config(), "smbd", "reload-config") // it fails if no server runs
	return nil
}

// noteGuests reports a server whose guests cannot list its shares, unless its Options decide that.
func (s *server) noteGuests() {
	guests, _ := os.ReadFile(filepath.Join(serverDir(s.resource.ID), guestsFile)) // it may be missing
	decided := slices.ContainsFunc(s.options(), func(o string) bool { return optionName(o) == "restrictanonymous" })
	var t types.Trouble
	if len(guests) > 0 && !decided {
		t = types.Trouble{
			Kind: types.Restricted, Text: "guests cannot list its shares",
			Advice: `add "restrict anonymous = 0" to its Options to let them browse, ` +
				`or "restrict anonymous = 2" to keep that closed and end this note, and restart it`,
		}
	}
	types.SetTrouble(s.env, "guests", t)
}
