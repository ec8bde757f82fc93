//go:build !windows

package update

import (
	"errors"
	"strings"
	"testing"
)

func TestShellEnvironment(t *testing.T) {
	t.Setenv("CLUSCTL_PASSWORD", "secret")
	t.Setenv("CLUSCTL_WITNESS_SECRET", "secret")
	t.Setenv("NODE", "stale")
	t.Setenv("OTHER", "kept")
	var out strings.Builder
	err := Shell(`echo "$NODE,$NODE_HOST,$CLUSCTL_PASSWORD$CLUSCTL_WITNESS_SECRET,$OTHER"`, nil, &out, &out)(t.Context(), "$(echo A)")
	if want := "$(echo A),$(echo a),,kept\n"; err != nil || out.String() != want {
		t.Errorf("got %q, %v; want %q", &out, err, want)
	}
}

func TestShellExitCodes(t *testing.T) {
	for line, want := range map[string]bool{"exit 1": false, "exit 255": true} {
		if err := Shell(line, nil, nil, nil)(t.Context(), "A"); err == nil || errors.Is(err, errDisconnected) != want {
			t.Errorf("%s: %v", line, err)
		}
	}
}

func TestCheckLine(t *testing.T) {
	for _, c := range []struct {
		line, nodes    string
		warns, refuses bool
	}{
		{"ssh root@$NODE_HOST reboot", "NODE1 NODE2", false, false},
		{"ssh %NODE% reboot", "NODE1 NODE2", false, false},
		{"ssh root@NODE1 reboot", "NODE1 NODE2", false, true},
		{"ssh root@ reboot", "NODE1 NODE2", false, true}, // it was in double quotes
		{"ssh root@$NODES reboot", "NODE1 NODE2", true, false},
		{"./patch", "NODE1 NODE2", true, false},
		{"ssh root@node1 reboot", "NODE1", false, false},
		{"ssh root@node1 reboot", "NODE2", true, false},
	} {
		if warning, err := CheckLine(c.line, strings.Fields(c.nodes)); (warning != "") != c.warns || (err != nil) != c.refuses {
			t.Errorf("%q for %s: got %q, %v", c.line, c.nodes, warning, err)
		}
	}
}
