//go:build system || long

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"clusd/internal/testkit/need"
	"clusd/internal/testkit/storetest"
	"clusd/internal/testkit/testnode"
)

// TestMain puts the commands clusctl and cluster on PATH. Without $CLUSD_BIN they are this binary, so
// that the race detector and coverage include them. With it they are the built program, which starts
// three times as fast.
func TestMain(m *testing.M) {
	if os.Getenv("CLUSD_BIN") == "" {
		// The race detector would delay the exit of each command by a second.
		if err := os.Setenv("GORACE", "atexit_sleep_ms=0 "+os.Getenv("GORACE")); err != nil {
			panic(err)
		}
		testscript.Main(m, map[string]func(){"clusctl": main, "cluster": main}) // it exits
	}
	dir, err := os.MkdirTemp("", "clusctl-test-")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	if err = linkCommands(dir); err != nil {
		panic(err)
	}
	m.Run()
}

// linkCommands creates links to the built clusctl in dir, and puts dir first on PATH.
func linkCommands(dir string) error {
	program, err := testnode.Build(dir, "clusctl")
	if err != nil {
		return err
	}
	for _, name := range []string{"clusctl", "cluster"} {
		// Build may have put the program itself there.
		if err = os.Symlink(program, filepath.Join(dir, name)); err != nil && !errors.Is(err, os.ErrExist) {
			return err
		}
	}
	return os.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH"))
}

// TestScripts runs each transcript in testdata against a new cluster of three nodes.
func TestScripts(t *testing.T) {
	need.Root(t, "for OCF agents and the store of a witness")
	need.Programs(t, "hivexget", "hivexml", "/usr/lib/ocf/resource.d/heartbeat/Stateful")
	clusd := testnode.Program(t, "clusd")
	testscript.Run(t, testscript.Params{
		Dir: "testdata",
		Cmds: map[string]func(ts *testscript.TestScript, neg bool, args []string){
			"until": until, "get": get, "shown": matches, "store": createStore, "follow": follow, "obey": obey,
		},
		Setup: func(env *testscript.Env) error {
			script := env.T().(testing.TB)
			c := startCluster(script, clusd, ownAgents(script, env.WorkDir)...)
			env.Vars = append(env.Vars, c.environment(env.WorkDir)...)
			env.Setenv("METRICS", "http://"+c.Nodes[1].Address+":3345")
			env.Setenv("DEV", c.Dir)
			env.Setenv("HOST1", c.Nodes[0].Host())
			env.Setenv("HOST3", c.Nodes[2].Host())
			env.Values[testKey{}] = script
			return c.addReader()
		},
	})
}

// ownAgents returns the flags with which a cluster uses a script's directory ocf, if it has one.
func ownAgents(tb testing.TB, dir string) []string {
	tb.Helper()
	agents, _ := filepath.Glob(dir + "/ocf/*/*")
	if agents == nil {
		return nil
	}
	for _, agent := range agents {
		if err := os.Chmod(agent, 0o755); err != nil {
			tb.Fatal(err)
		}
	}
	kept := tb.TempDir() + "/ocf" // the script's directory is removed before the cluster stops
	if err := errors.Join(os.Rename(dir+"/ocf", kept), os.Symlink(kept, dir+"/ocf")); err != nil {
		tb.Fatal(err)
	}
	return []string{"--ocf-dir", kept}
}

// testKey is the key of the script's test among its values.
type testKey struct{}

// createStore creates a directory that can hold a witness, and puts its path into a variable.
func createStore(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: store VARIABLE")
	}
	ts.Setenv(args[0], storetest.Directory(ts.Value(testKey{}).(testing.TB)).Address)
}

// until waits until a file that a background process writes matches a pattern.
func until(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: until FILE PATTERN")
	}
	pattern, err := regexp.Compile("(?m)" + args[1])
	ts.Check(err)
	ts.Check(testnode.Poll(context.Background(), time.Minute, func() error {
		text, err := os.ReadFile(ts.MkAbs(args[0]))
		if err == nil && !pattern.Match(text) {
			return fmt.Errorf("no %s in %s:\n%s", args[1], args[0], text)
		}
		return err
	}))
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
