//go:build system || long

package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"clusd/internal/testkit/need"
	"clusd/internal/testkit/storetest"
	"clusd/internal/testkit/testnode"
	"clusd/msrpc/auth"
	"clusd/opnums/client"
)

func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){"clusctl": main, "cluster": main})
}

// TestScripts runs the transcripts in testdata against one three-node cluster. The order is: those
// in fresh, on the unchanged cluster; most others in parallel; those that pause nodes; the test
// with many groups; and those that shut the cluster down.
func TestScripts(t *testing.T) {
	need.Root(t, "for OCF agents, which keep their state under /run")
	need.Programs(t, "hivexget", "hivexml", "/usr/lib/ocf/resource.d/heartbeat/Stateful")
	dir := t.TempDir()
	hosts := startCluster(t, dir)
	for _, node := range []string{"node1", "node2", "node3"} {
		users, err := auth.LoadUsers(filepath.Join(dir, node, "users.json"))
		if err == nil {
			_, err = users.Add("reader", clusterPassword, []string{"S-1-5-32-545"}) // of BUILTIN\Users, who may do nothing at first
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	run := func(t *testing.T, scripts string, vars ...string) {
		t.Helper()
		testscript.Run(t, testscript.Params{
			Dir:  scripts,
			Cmds: map[string]func(ts *testscript.TestScript, neg bool, args []string){"until": until, "get": get, "shown": matches},
			Setup: func(env *testscript.Env) error {
				env.Setenv("CLUSCTL_HOST", hosts)
				first, _, _ := strings.Cut(hosts, ":")
				env.Setenv("METRICS", "http://"+first+":3345")
				env.Setenv("DEV", dir)
				env.Setenv("CLUSCTL_USER", clusterUser)
				env.Setenv("CLUSCTL_PASSWORD", clusterPassword)
				env.Setenv("KRB5CCNAME", filepath.Join(env.WorkDir, "no-tickets"))
				env.Setenv("CLUSCTL_PROFILE", filepath.Join(env.WorkDir, "profile", "clusctl.yaml"))
				env.Vars = append(env.Vars, vars...)
				return nil
			},
		})
	}
	t.Run("fresh", func(t *testing.T) { run(t, "testdata/fresh") })
	t.Run("rebalance", func(t *testing.T) { run(t, "testdata/rebalance") })
	t.Run("update", func(t *testing.T) { run(t, "testdata/update") })
	t.Run("agents", func(t *testing.T) { run(t, "testdata/agents") })
	t.Run("shared", func(t *testing.T) { run(t, "testdata") })
	t.Run("paused", func(t *testing.T) { run(t, "testdata/paused") })
	t.Run("maintenance", func(t *testing.T) { run(t, "testdata/maintenance") })
	t.Run("affinity", func(t *testing.T) { run(t, "testdata/affinity") })
	t.Run("relations", func(t *testing.T) { run(t, "testdata/relations") })
	t.Run("attributes", func(t *testing.T) { run(t, "testdata/attributes") })
	t.Run("clones", func(t *testing.T) { run(t, "testdata/clones") })
	t.Run("secrets", func(t *testing.T) { run(t, "testdata/secrets") })
	t.Run("promoted", func(t *testing.T) { run(t, "testdata/promoted") })
	t.Run("witness", func(t *testing.T) { run(t, "testdata/witness", "STORE="+storetest.Directory(t).Address) })
	t.Run("many", func(t *testing.T) { testMany(t, hosts) })
	t.Run("last", func(t *testing.T) { run(t, "testdata/last") })
}

// until waits until a file that a background process writes matches a pattern.
func until(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: until FILE PATTERN")
	}
	pattern, err := regexp.Compile("(?m)" + args[1])
	ts.Check(err)
	var text []byte
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		if text, err = os.ReadFile(ts.MkAbs(args[0])); err == nil && pattern.Match(text) {
			return
		}
	}
	ts.Fatalf("no %s in %s:\n%s", args[1], args[0], text)
}

// matches compares the last output with a file in which … is a wildcard.
func matches(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: shown FILE")
	}
	got, want := ts.ReadFile("stdout"), ts.ReadFile(args[0])
	pattern := strings.ReplaceAll(regexp.QuoteMeta(want), "…", "(?s:.*)")
	if !regexp.MustCompile("^" + pattern + "$").MatchString(got) {
		ts.Fatalf("printed is\n%s\nand not what %s says:\n%s", got, args[0], want)
	}
}

// get fetches a URL into a file.
func get(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: get FILE URL")
	}
	resp, err := http.Get(args[1])
	ts.Check(err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	ts.Check(err)
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), text, 0o600))
}

// startCluster starts clusd dev and returns its nodes as hosts, the second one first.
func startCluster(tb testing.TB, dir string) string {
	tb.Helper()
	program := os.Getenv("CLUSD_BIN")
	if program == "" {
		program = filepath.Join(tb.TempDir(), "clusd")
		if out, err := exec.Command("go", "build", "-o", program, "../clusd").CombinedOutput(); err != nil {
			tb.Fatalf("build clusd: %v\n%s", err, out)
		}
	}
	addr := fmt.Sprintf("127.%d.%d.1", 110+os.Getpid()>>8%80, 1+os.Getpid()%250)
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Minute) // all scripts need it
	cmd := exec.CommandContext(ctx, program, "dev", "--nodes", "3", "--addr", addr, "--user", clusterUser, "--password", clusterPassword, "--dir", dir)
	agents, err := testnode.FewAgents(tb.TempDir())
	if err != nil {
		tb.Fatal(err)
	}
	cmd.Args = append(cmd.Args, agents...)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = time.Minute
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		tb.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		cancel()
		if err := cmd.Wait(); err != nil && ctx.Err() == nil {
			tb.Errorf("clusd dev: %v\n%s", err, &stderr)
		}
	})
	var hosts []string
	ready := regexp.MustCompile(`^(NODE|READY) .*address=(\S+) epm=(\d+)`)
	for lines := bufio.NewScanner(out); lines.Scan(); {
		m := ready.FindStringSubmatch(lines.Text())
		if m == nil {
			continue
		}
		hosts = append(hosts, m[2]+":"+m[3])
		if m[1] == "READY" {
			go func() { // discard the remaining output
				for lines.Scan() {
				}
			}()
			useLongLeases(tb, program, dir, hosts)
			return strings.Join(hosts, ",")
		}
	}
	tb.Fatalf("clusd dev does not start:\n%s", &stderr)
	return ""
}

// useLongLeases sets leases of 30 s, so that a short disk stall cannot expire them. Commands fail
// when no node has a lease, and these tests are not about that.
func useLongLeases(tb testing.TB, program, dir string, hosts []string) {
	tb.Helper()
	set := func() error {
		c, err := client.Dial(tb.Context(), client.Config{Nodes: hosts, User: clusterUser, Password: clusterPassword})
		if err != nil {
			return err
		}
		const number = 4
		err = c.Batch([]client.Command{{Type: client.BatchSetValue, Name: "SameSubnetThreshold", Kind: number, Data: []byte{120, 0, 0, 0}}})
		return errors.Join(err, c.Close())
	}
	for limit := time.Now().Add(time.Minute); ; {
		err := set()
		for i := range hosts {
			if err != nil {
				break
			}
			var out []byte
			out, err = exec.Command(program, "status", "--config", filepath.Join(dir, fmt.Sprintf("node%d", i+1), "clusd.yaml")).CombinedOutput()
			if err == nil && !strings.Contains(string(out), "lease 30s") {
				err = errors.New(string(out))
			}
		}
		if err == nil {
			return
		}
		if time.Now().After(limit) {
			tb.Fatal(err)
		}
	}
}
