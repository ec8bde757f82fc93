package rig

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"clusd/conformance/internal/rawrpc"
	"clusd/conformance/nodes"
	"clusd/internal/testkit/sequence"
)

// This file carries out the actions of an administrator, with the commands that one would type.

// Exit codes of clusctl.
const (
	exitUsage    = 2
	exitNotFound = 4
)

// rule is the name of the affinity rule.
const rule = "rule"

// Endpoint returns the address at which clients reach the node.
func (m *Member) Endpoint() string { return fmt.Sprint(m.Address(), ":", nodes.EndpointMapperPort) }

// Run runs clusctl at the nodes that may answer, and kills it after the timeout.
func (c *Rig) Run(timeout time.Duration, input string, args ...string) error {
	_, err := c.Output(timeout, input, args...)
	return err
}

// Output is like Run, but also returns the standard output. An error has all that clusctl printed.
func (c *Rig) Output(timeout time.Duration, input string, args ...string) (string, error) {
	var hosts []string
	for _, m := range c.answering() {
		hosts = append(hosts, m.Endpoint())
	}
	if len(hosts) == 0 {
		return "", errors.New("no node runs")
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	cmd := c.command(ctx, strings.Join(hosts, ","), args...)
	cmd.Stdin = strings.NewReader(input)
	var out, complaints strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &complaints
	err := c.Cluster.Network.Do(cmd.Run)
	if err != nil {
		err = fmt.Errorf("clusctl %s: %w: %s", strings.Join(args, " "), err, strings.TrimSpace(out.String()+complaints.String()))
	}
	return out.String(), err
}

// command returns a command of clusctl that connects to one of the hosts.
func (c *Rig) command(ctx context.Context, hosts string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, c.clusctl, args...)
	cmd.Env = []string{
		"CLUSCTL_HOST=" + hosts, "CLUSCTL_USER=" + nodes.User, "CLUSCTL_PASSWORD=" + nodes.Password,
		"CLUSCTL_PROFILE=" + filepath.Join(nodes.Dir(), "no-profile"),
	}
	return cmd
}

// ExitCode returns that of a command that has failed, or -1.
func ExitCode(err error) int {
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) {
		return exit.ExitCode()
	}
	return -1
}

// refusal wraps the failure of a command in sequence.ErrRefused, unless the test has misused it.
func refusal(err error) error {
	if err == nil || ExitCode(err) == exitUsage {
		return err
	}
	return fmt.Errorf("%w: %w", sequence.ErrRefused, err)
}

// Ask runs clusctl for a step of a sequence.
func (c *Rig) Ask(args ...string) error { return refusal(c.Run(c.stepTimeout(), "", args...)) }

func (c *Rig) administer(a sequence.Action) error {
	group := c.names.Group(a.Group)
	switch a.Verb { //nolint:exhaustive // the others take nodes
	case sequence.Offline:
		return c.Ask("group", "offline", group, "--yes")
	case sequence.Online:
		return c.Ask("group", "online", group)
	case sequence.Maintain:
		return c.Ask("group", "maintenance", group, "on")
	case sequence.Unmaintain:
		return c.Ask("group", "maintenance", group, "off")
	case sequence.KeepApart:
		return c.setRule("DifferentNode")
	case sequence.KeepTogether:
		return c.setRule("SameNode")
	case sequence.DropRule:
		return c.dropRule()
	}
	var err error
	for _, n := range a.Nodes {
		err = errors.Join(err, c.administerNode(a.Verb, group, c.Members[n-1]))
	}
	return err
}

func (c *Rig) administerNode(verb sequence.Verb, group string, m *Member) error {
	switch verb { //nolint:exhaustive // the others take no node
	case sequence.Move:
		return c.Ask("group", "move", group, m.Name, "--yes")
	case sequence.Switchover:
		return c.Ask("clone", "switchover", c.names.Clone, m.Name, "--yes")
	case sequence.Drain:
		return c.Ask("node", "drain", m.Name, "--yes")
	case sequence.Undrain:
		return c.undrain(m)
	case sequence.Evict:
		err := c.Ask("node", "evict", m.Name, "--yes")
		m.doubted = m.doubted || err != nil
		return err
	case sequence.Join:
		return c.join(m)
	}
	return fmt.Errorf("real nodes cannot %s", verb)
}

func (c *Rig) setRule(kind string) error {
	if err := c.dropRule(); err != nil {
		return err
	}
	return c.Ask("affinity", "create", rule, "--type", kind, c.names.Group(1), c.names.Group(2))
}

func (c *Rig) dropRule() error {
	if err := c.Ask("affinity", "rm", rule, "--yes"); ExitCode(err) != exitNotFound {
		return err
	}
	return nil
}

// undrain resumes a node. The cluster refuses that for a node that is not paused, which is the goal.
func (c *Rig) undrain(m *Member) error {
	refused := c.Ask("node", "resume", m.Name)
	if refused == nil || !errors.Is(refused, sequence.ErrRefused) {
		return refused
	}
	ctx, cancel := context.WithTimeout(context.Background(), statusTimeout)
	defer cancel()
	state := uint32(rawrpc.NodeDown)
	err := WithSession(ctx, m, func(s *rawrpc.Session) (err error) {
		state, err = s.NodeState(m.Name)
		return err
	})
	if err != nil || state != rawrpc.NodeUp {
		return refused
	}
	return nil
}

// join makes a node a member again, unless it still is one. A node that runs must first learn of
// its eviction and exit.
func (c *Rig) join(m *Member) error {
	list := c.statuses(c.stepTimeout())
	at := slices.IndexFunc(list, func(s status) bool { return s.Active })
	if at < 0 {
		return refusal(errors.New("no node is active"))
	}
	s := list[at]
	at = slices.IndexFunc(s.Copies, func(r replicaStatus) bool { return r.Name == m.Name && r.Role != "leaving" })
	switch listed := at >= 0; {
	case listed && m.hasDatabase() && m.doubted:
		// An eviction first drains its node, and one that is interrupted leaves it so.
		err := c.undrain(m)
		m.doubted = err != nil
		return err
	case listed && m.hasDatabase():
		return nil
	case !m.Service.AwaitIdle(c.stepTimeout()):
		return refusal(fmt.Errorf("%s still runs", m.Name))
	case m.Disk.Frozen() || m.isFull():
		return refusal(fmt.Errorf("the disk of %s does not work", m.Name))
	default:
		return c.joinEmpty(m, c.Members[c.Number(s.Node)-1], listed)
	}
}

// joinEmpty removes the databases of a node, joins it through another, and starts it. replace is
// for a node whose earlier attempt to join was recorded but not answered.
func (c *Rig) joinEmpty(m, through *Member, replace bool) error {
	old, err := filepath.Glob(m.databaseDir() + "*")
	for _, path := range old {
		err = errors.Join(err, os.RemoveAll(path))
	}
	if err = errors.Join(err, m.Service.PowerOn()); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*c.stepTimeout())
	defer cancel()
	token, err := through.ClusdContext(ctx, "token", "create")
	if err != nil {
		return refusal(err)
	}
	if _, err = m.ClusdContext(ctx, "join", through.Address(), "--token", strings.TrimSpace(token), fmt.Sprint("--replace=", replace)); err != nil {
		return errors.Join(refusal(err), os.RemoveAll(m.databaseDir())) // the command may have been killed halfway
	}
	m.doubted = false
	return m.Service.Start()
}
