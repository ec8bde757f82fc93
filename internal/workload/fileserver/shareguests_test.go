//go:build system || long

package fileserver

import (
	"strings"
	"testing"

	"clusd/internal/testkit/tooltest"
	"clusd/resmon"
	"clusd/resmon/types"
)

// Strangers never learn the users. A wrong name is a failed logon, unless a share admits guests.
func TestStrangers(t *testing.T) {
	l := newSambaLab(t)
	private, public := l.share(2), l.share(3)
	delete(private.Properties, "GuestAccess")
	l.Run(resmon.Online, l.server, resmon.Onlined)
	l.Run(resmon.Online, private, resmon.Onlined)
	tooltest.Shell(t, `printf 'pw\npw\n' | smbpasswd -c %s -s -a games`, configOf(l.server.ID))
	users := func(account string) string {
		return l.client("rpcclient", "-U", account, labAddress, "-c", "enumdomusers; lookupsids "+sidOf(l.server.ID)+"-1000")
	}
	if out := users("games%pw"); strings.Count(out, "games") != 2 {
		t.Fatalf("a user gets %s", out)
	}
	check := func(wrongName string) {
		t.Helper()
		for _, account := range []string{"%", "stranger%x"} {
			if out := users(account); strings.Contains(out, "games") || !strings.Contains(out, "NT_STATUS_") {
				t.Errorf("%s gets %s", account, out)
			}
		}
		if out := l.client("smbclient", "-U", "stranger%x", "//"+labAddress+"/s2", "-c", "ls"); !strings.Contains(out, wrongName) {
			t.Errorf("a wrong name gets %s, want %s", out, wrongName)
		}
	}
	check("LOGON_FAILURE")
	l.Run(resmon.Online, public, resmon.Onlined)
	check("ACCESS_DENIED")
	l.serves("s3")
	l.Run(resmon.Offline, public, resmon.Stopped)
	check("LOGON_FAILURE")

	private.Properties["Options"] = []string{"public = True"}
	l.Run(resmon.Offline, private, resmon.Stopped)
	l.Run(resmon.Configure, private, resmon.Configured)
	l.Run(resmon.Online, private, resmon.Onlined)
	check("blocks available")
}

// troubleRecorder keeps the last trouble that a resource sets.
type troubleRecorder struct {
	types.Env
	types.FactKeeper

	last types.Trouble
}

func (r *troubleRecorder) SetTrouble(_ string, t types.Trouble) { r.last = t }

// A server has the note only while it admits guests, and its Options lack "restrict anonymous".
func TestGuestsNote(t *testing.T) {
	l := newSambaLab(t)
	noted := func(options ...string) bool {
		env := &troubleRecorder{}
		s := &server{env: env, resource: types.Resource{ID: l.server.ID, Properties: types.Properties{"Options": options}}}
		s.noteGuests()
		return env.last != types.Trouble{}
	}
	private, public := l.share(2), l.share(3)
	delete(private.Properties, "GuestAccess")
	l.Run(resmon.Online, l.server, resmon.Onlined)
	l.Run(resmon.Online, private, resmon.Onlined)
	if noted() {
		t.Error("a server without guests has the note")
	}
	l.Run(resmon.Online, public, resmon.Onlined)
	if e, note := l.AwaitTrouble(types.Restricted, "guests"); e.Resource != l.server.ID || !strings.Contains(note.Advice, "restrict anonymous = 0") {
		t.Errorf("%s has the note %+v", e.Resource, note)
	}
	for option, want := range map[string]bool{"restrict anonymous = 0": false, "Restrict  Anonymous=2": false, "log level = 1": true} {
		if got := noted(option); got != want {
			t.Errorf("with %q, the note is %v, want %v", option, got, want)
		}
	}
	l.Run(resmon.Offline, public, resmon.Stopped)
	l.Wait("the end of the note", func(e resmon.Event) bool {
		return e.Kind == resmon.StatusText && e.Resource == l.server.ID && (e.Facts == nil || len(e.Facts.Troubles) == 0)
	})
}
