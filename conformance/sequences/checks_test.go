//go:build system || long

package sequences

import (
	"errors"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"clusd/conformance/internal/beats"
	"clusd/conformance/internal/rawrpc"
	"clusd/conformance/internal/rig"
	"clusd/internal/testkit/sequence"
	"clusd/internal/testkit/sigstop"
	"clusd/opnums/client"
)

// This file shows that the checks can fail.

// meddler does something else in place of every action.
type meddler struct {
	*cluster
	instead func() error
}

func (m meddler) Do(sequence.Action) error { return m.instead() }

// startByHand runs a second copy of an application on a node for a moment.
func (c *cluster) startByHand(m *rig.Member, name string) error {
	program, err := beats.Program()
	if err != nil {
		return err
	}
	cmd := exec.Command(program, c.estate.file(name))
	if err = m.Host.Do(cmd.Start); err != nil {
		return err
	}
	time.Sleep(500 * time.Millisecond)
	err = cmd.Process.Kill()
	_ = cmd.Wait() // it was killed
	return err
}

// Each check reports damage that the test does behind the back of a harmless sequence.
func TestChecksFail(t *testing.T) {
	s := rig.Parse(t, "nodes=2: heal")
	c := form(t, s.Shape)
	ctx, first, second := t.Context(), c.Members[0], c.Members[1]
	_, err := c.play(ctx, s, meddler{c, func() error {
		return errors.Join(c.startByHand(first, groupName(2)), c.startByHand(second, primary), c.crash(groupName(1)),
			first.Try(ctx, func(s *rawrpc.Session) error { // it fails until the clients have written the value
				if _, err := s.QueryValue(c.ledgerKey(), valueName(0)); err != nil {
					return err
				}
				return s.SetValue(c.ledgerKey(), valueName(0), []byte("damage"))
			}),
			os.WriteFile(second.StateDir()+"/run/guardian.log", []byte("panic: by the test\n"), 0o600),
			second.Service.Signal(syscall.SIGKILL))
	}})
	for _, want := range []string{
		"g2 ran twice", "primary ran twice", "g1 was interrupted", `returned "damage"`, "panic: by the test", "clusd on NODE2 ended",
	} {
		expect(t, err, want)
	}

	// The service has restarted the killed node.
	expect(t, c.checkWhole(ctx), "")
	pids, err := second.Host.ProcessesWith(c.estate.file(instance))
	expect(t, errors.Join(err, sigstop.Send(pids...)), "")
	expect(t, c.checkWhole(ctx), "instance does not run on NODE2")
	expect(t, second.SignalAll(c.estate.file(instance), syscall.SIGCONT), "")

	c.bound, c.outage = time.Second, time.Second
	_, err = c.play(ctx, s, meddler{c, func() error { return c.Ask("group", "offline", groupName(1), "--yes", "--wait") }})
	expect(t, err, "lasting outage: no answer from g1")
	expect(t, c.checkWhole(ctx), "group g1 is not online")
}

func TestCheckEqual(t *testing.T) {
	tree := func(value string, more ...*client.Tree) *client.Tree {
		return &client.Tree{Keys: []*client.Tree{{Path: "Key", Values: []client.Value{{Name: value}}, Keys: more}}}
	}
	expect(t, checkEqual(tree("a"), tree("a")), "")
	expect(t, checkEqual(tree("a"), tree("b")), `"Key" differs`)
	expect(t, checkEqual(tree("a"), tree("a", &client.Tree{})), `"Key" differs`)
}
