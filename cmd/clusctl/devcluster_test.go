//go:build system || long

package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"clusd/internal/testkit/testnode"
	"clusd/msrpc/auth"
)

// devCluster is a cluster of three real nodes that belongs to one test.
type devCluster struct{ *testnode.Cluster }

// startCluster starts a cluster with the timing standard. It returns when all nodes have their
// votes and the core groups are online.
func startCluster(tb testing.TB, clusd string, flags ...string) devCluster {
	tb.Helper()
	c := devCluster{testnode.StartCluster(tb, clusd, append(flags, "--user", clusterUser, "--password", clusterPassword)...)}
	await := func(want, program string, args ...string) {
		testnode.Wait(tb, func() error {
			cmd := exec.CommandContext(tb.Context(), program, args...)
			cmd.Env = append(os.Environ(), c.environment(c.Dir)...)
			if out, _ := cmd.CombinedOutput(); !strings.Contains(string(out), want) {
				return fmt.Errorf("%s does not print %q:\n%s", cmd, want, out)
			}
			return nil
		})
	}
	await("timing standard:", "clusctl", "cluster", "timing", "standard")
	for _, n := range c.Nodes {
		await("lease 4.75s", clusd, "status", "--config", n.File("clusd.yaml"))
	}
	await("all is well\n  survives the loss of any one node\n", "clusctl", "status")
	return c
}

// hosts lists the nodes for CLUSCTL_HOST. NODE2 is first, so that commands go through a follower.
func (c devCluster) hosts() string {
	return strings.Join([]string{c.Nodes[1].Host(), c.Nodes[2].Host(), c.Nodes[0].Host()}, ",")
}

// environment returns the variables that log clusctl in. It looks for its profile and for Kerberos
// tickets in dir, and finds none.
func (c devCluster) environment(dir string) []string {
	return []string{
		"CLUSCTL_HOST=" + c.hosts(),
		"CLUSCTL_USER=" + clusterUser,
		"CLUSCTL_PASSWORD=" + clusterPassword,
		"CLUSCTL_PROFILE=" + filepath.Join(dir, "profile", "clusctl.yaml"),
		"KRB5CCNAME=" + filepath.Join(dir, "no-tickets"),
	}
}

// addReader creates the account "reader" in BUILTIN\Users, which has no access by default.
func (c devCluster) addReader() error {
	for _, n := range c.Nodes {
		users, err := auth.LoadUsers(n.File("users.json"))
		if err != nil {
			return err
		}
		if _, err = users.Add("reader", clusterPassword, []string{"S-1-5-32-545"}); err != nil {
			return err
		}
	}
	return nil
}
