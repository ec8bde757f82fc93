package controlsock

import (
	"os"
	"testing"
)

const stranger = 2_000_000_123 // has no account

func TestAdmits(t *testing.T) {
	if !admits(0) || !admits(uint32(os.Geteuid())) || admits(stranger) {
		t.Error("only root and the account of the process are to be admitted")
	}
}

func TestCallerName(t *testing.T) {
	for login, want := range map[uint32]string{noLogin: "root", 0: "root", stranger: "root (uid 2000000123)"} {
		if got := callerName(0, login); got != want {
			t.Errorf("login UID %d: %q, want %q", login, got, want)
		}
	}
	if got := loginUID(0); got != noLogin {
		t.Errorf("a process in another PID namespace has the login UID %d", got)
	}
}
