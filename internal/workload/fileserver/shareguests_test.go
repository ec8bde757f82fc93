//go:build system || long

package fileserver

import (
	"strings"
	"testing"

	"clusd/internal/testkit/tooltest"
	"clusd/resmon"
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
