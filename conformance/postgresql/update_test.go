//go:build system || long

package postgresql

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/conformance/internal/rig"
	"clusd/conformance/nodes"
)

// requestReboot is a command that returns before the node goes down.
const requestReboot = `echo "reboot $NODE"`

// update runs clusctl cluster update, which knows only the address of NODE1. It calls reboot for each
// requestReboot, and checks the exit code and a part of the output.
func (c *cluster) update(reboot func(*rig.Member, *os.Process), code int, want string, args ...string) {
	c.tb.Helper()
	program, err := nodes.Clusctl()
	c.check(err)
	ctx, cancel := context.WithCancel(c.tb.Context())
	defer cancel()
	args = append([]string{"cluster", "update", "--yes", "--settle=0", "--wait-timeout=" + patience().String()}, args...)
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = []string{
		"CLUSCTL_HOST=" + c.Members[0].Endpoint(), "CLUSCTL_USER=" + nodes.User, "CLUSCTL_PASSWORD=" + nodes.Password,
		"CLUSCTL_PROFILE=" + filepath.Join(c.tb.TempDir(), "none"),
	}
	pipe, err := cmd.StdoutPipe()
	cmd.Stderr = cmd.Stdout
	c.check(err, c.Cluster.Network.Do(cmd.Start))
	found := false
	for lines := bufio.NewScanner(pipe); lines.Scan(); {
		line := lines.Text()
		c.tb.Log(line)
		found = found || strings.Contains(line, want)
		if i := slices.IndexFunc(c.Members, func(m *rig.Member) bool { return line == "reboot "+m.Name }); i >= 0 {
			reboot(c.Members[i], cmd.Process)
		}
	}
	if err = cmd.Wait(); cmd.ProcessState.ExitCode() != code || !found {
		c.tb.Fatalf("clusctl %q: %v, want exit code %d and %q", args, err, code, want)
	}
}

// reboot shuts a standby's machine down in order, and starts it again.
func (c *cluster) reboot(m *rig.Member, _ *os.Process) {
	c.tb.Helper()
	if primary, _ := c.roles(); primary == m {
		c.tb.Errorf("%s is rebooted while it is the primary", m.Name)
	}
	c.check(m.Service.Stop())
	if !m.Service.AwaitIdle(patience()) {
		c.tb.Fatalf("%s does not stop", m.Name)
	}
	c.check(m.Service.PowerOff(), m.Service.Start())
}

// longestPause describes the longest time between two acknowledged commits.
func (c *cluster) longestPause() string {
	var times []time.Time
	for _, row := range c.acknowledged.Since(time.Time{}) {
		times = append(times, row.End)
	}
	slices.SortFunc(times, time.Time.Compare)
	var longest time.Duration
	for i := 1; i < len(times); i++ {
		longest = max(longest, times[i].Sub(times[i-1]))
	}
	return fmt.Sprintf("the longest pause between %d commits was %.1f s", len(times), longest.Seconds())
}

// An update reboots every node, stops at a failed command, and continues with another command.
func TestUpdate(t *testing.T) {
	c := start(t, options{lease: 4 * time.Second})
	c.update(c.reboot, 1, "updated: NODE1; NODE2 was left paused", "--run", "test $NODE != NODE2 && "+requestReboot)
	c.update(c.reboot, 0, "updated NODE2, NODE3", "--continue", "--run", "test $NODE != NODE1 && "+requestReboot+" && exit 255")
	c.verify()
	t.Log(c.longestPause())
}
