package need

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// OwnProcesses runs the test again in a new PID namespace with its own /proc. It reports whether this
// is that run. Otherwise the test has passed or failed there, and must return.
func OwnProcesses(t *testing.T) bool {
	t.Helper()
	if os.Getenv("TEST_OWN_PROCESSES") != "" {
		return true
	}
	Root(t, "for a PID namespace")
	Programs(t, "unshare")
	cmd := exec.CommandContext(t.Context(), "unshare", "--pid", "--kill-child", "--mount-proc",
		"sh", "-c", `"$0" "$@"; exit $?`, // the shell reaps orphans
		os.Args[0], "-test.v", "-test.run", "^"+regexp.QuoteMeta(t.Name())+"$")
	cmd.Env = append(os.Environ(), "TEST_OWN_PROCESSES=1")
	out, err := cmd.CombinedOutput()
	if err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()) {
		t.Errorf("in its own namespace: %v\n%s", err, out)
	}
	return false
}
