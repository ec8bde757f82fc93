// Command session generates the README's picture. It runs a failover on a temporary three-node
// cluster with the real binaries, and draws the terminal output. Only the commands are scripted.
//
//	go run ./conformance/session -bin bin -out docs/session.svg
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"clusd/internal/testkit/testnode"
)

func main() {
	bin := flag.String("bin", "bin", "directory that contains clusd and clusctl")
	out := flag.String("out", "docs/session.svg", "file to write")
	shop := flag.String("apply", "docs/shop.yaml", "file that declares the group")
	flag.Parse()
	if err := run(*bin, *shop, *out); err != nil {
		fmt.Fprintln(os.Stderr, "session:", err)
		os.Exit(1)
	}
}

// timeout limits the wait for the cluster to start and for a group to come back online.
const timeout = time.Minute

func run(bin, shop, out string) error {
	bin, err := filepath.Abs(bin)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "session")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	text, err := os.ReadFile(shop)
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "shop.yaml"), text, 0o600)
	}
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*timeout)
	defer cancel()
	s := &session{dir: dir, bin: bin}
	stop, err := s.start(ctx)
	if err != nil {
		return err
	}
	defer stop()
	if err = s.play(ctx); err != nil {
		return err
	}
	return os.WriteFile(out, draw(s.lines), 0o644) //nolint:gosec // the picture is public
}

// session is a terminal session in a temporary directory.
type session struct {
	dir, bin string
	lines    []line
}

// line is a line of the terminal, and whether it was typed.
type line struct {
	text  string
	typed bool
}

// start runs the cluster until stop is called.
func (s *session) start(ctx context.Context) (stop func(), err error) {
	c := exec.CommandContext(ctx, filepath.Join(s.bin, "clusd"), "dev", "--nodes", "3", "--dir", filepath.Join(s.dir, "nodes")) //nolint:gosec // our own
	c.Cancel = func() error { return c.Process.Signal(syscall.SIGTERM) }
	c.Stderr = io.Discard // it reports the node that the session kills
	cluster, err := testnode.Launch(c)
	if err != nil {
		return nil, err
	}
	return func() { _ = cluster.Stop() }, nil
}

// play runs the scripted commands.
func (s *session) play(ctx context.Context) error {
	if err := s.types(ctx, "clusctl node list", "clusctl apply -f shop.yaml --yes", "clusctl group list"); err != nil {
		return err
	}
	owner, err := s.owner(ctx, "")
	if err != nil {
		return err
	}
	// Kill the owner's daemon. Its guardian stops the resources and notifies the other nodes.
	kill := fmt.Sprintf("kill -9 $(cat nodes/%s/clusd.pid)", strings.ToLower(owner))
	began := time.Now()
	if err = s.types(ctx, kill); err != nil {
		return err
	}
	if _, err = s.owner(ctx, owner); err != nil {
		return err
	}
	s.lines = append(s.lines, line{text: fmt.Sprintf("(the group is online elsewhere after %.1f s)", time.Since(began).Seconds())})
	if err = s.types(ctx, "clusctl why Shop"); err != nil {
		return err
	}
	if err = s.settle(ctx); err != nil {
		return err
	}
	return s.types(ctx, "clusctl status")
}

// settle waits until the output of clusctl status has stopped changing.
func (s *session) settle(ctx context.Context) error {
	const while = 2 * time.Second
	for before := ""; ; {
		out, err := s.shell(ctx, "clusctl status")
		if err != nil || out == before {
			return err
		}
		before = out
		select {
		case <-time.After(while):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// types runs commands and records their output. It retries while no node is serving, because a disk
// stall can briefly leave all nodes without a lease.
func (s *session) types(ctx context.Context, commands ...string) error {
	for _, c := range commands {
		out, err := s.shell(ctx, c)
		for limit := time.Now().Add(timeout); exitCode(err) == noNode && time.Now().Before(limit); {
			out, err = s.shell(ctx, c)
		}
		if err != nil {
			return fmt.Errorf("%s: %w\n%s", c, err, out)
		}
		s.lines = append(s.lines, line{text: c, typed: true})
		for l := range strings.Lines(out) {
			s.lines = append(s.lines, line{text: strings.TrimRight(l, "\n")})
		}
	}
	return nil
}

// Exit statuses of clusctl.
const (
	noNode   = 5 // no node is serving
	degraded = 6 // the cluster is degraded, as after a failover
)

func exitCode(err error) int {
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) {
		return exit.ExitCode()
	}
	return 0
}

func (s *session) shell(ctx context.Context, command string) (string, error) {
	c := exec.CommandContext(ctx, "bash", "-c", command) //nolint:gosec // our own commands
	c.Dir = s.dir
	c.Env = append(os.Environ(), "PATH="+s.bin+":"+os.Getenv("PATH"), "CLUSCTL_PROFILE="+filepath.Join(s.dir, "nodes", "clusctl.yaml"))
	out, err := c.CombinedOutput()
	if exitCode(err) == degraded {
		err = nil
	}
	return string(out), err
}

var online = regexp.MustCompile(`(?m)^Shop +Online +(NODE\d)`)

// owner waits until the group is online on a node other than not, and returns that node.
func (s *session) owner(ctx context.Context, not string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var last string
	for ctx.Err() == nil {
		out, err := s.shell(ctx, "clusctl group list")
		last = fmt.Sprint(out, err)
		if m := online.FindStringSubmatch(out); m != nil && m[1] != not {
			return m[1], nil
		}
	}
	return "", fmt.Errorf("the group is not online: %s", last)
}
