package testnode

import (
	"errors"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestLaunch(t *testing.T) {
	const printed = "help\nNODE node=NODE2 address=127.0.0.2 epm=3 rpc=4 dir=/a b/node2\n" +
		"READY cluster=C node=NODE1 address=127.0.0.1 epm=1 rpc=2 dir=/a b\n"
	// The later output is larger than a pipe.
	c, err := Launch(exec.Command("sh", "-c", `printf %s "$0"; seq 100000; exit 3`, printed))
	if err != nil {
		t.Fatal(err)
	}
	want := []Node{{"127.0.0.1", "1", "2", "/a b/node1"}, {"127.0.0.2", "3", "4", "/a b/node2"}}
	if c.Name != "C" || c.Dir != "/a b" || c.Printed != printed || !slices.Equal(c.Nodes, want) {
		t.Errorf("cluster %s in %s with %v, after %q", c.Name, c.Dir, c.Nodes, c.Printed)
	}
	if err = c.Wait(); err == nil || c.Cmd.ProcessState.ExitCode() != 3 {
		t.Errorf("got %v, want the exit code 3", err)
	}
}

func TestLaunchWithoutReady(t *testing.T) {
	if _, err := Launch(exec.Command("echo", "last words")); err == nil || !strings.Contains(err.Error(), "last words") {
		t.Errorf("got %v, want an error with the output", err)
	}
}

func TestPollReturnsLastError(t *testing.T) {
	want := errors.New("not yet")
	if err := Poll(t.Context(), time.Millisecond, func() error { return want }); !errors.Is(err, want) {
		t.Errorf("got %v", err)
	}
}
