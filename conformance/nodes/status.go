package nodes

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// This file holds all that the package reads from the output of `clusd status`.

// AwaitStatus waits until `clusd status` succeeds on the node and prints all the given texts.
func (n *Node) AwaitStatus(ctx context.Context, want ...string) error {
	return Poll(ctx, Patience, func() error { return n.CheckStatus(want...) })
}

// CheckStatus returns an error unless `clusd status` on the node prints all the given texts.
func (n *Node) CheckStatus(want ...string) error {
	out, err := n.Clusd("", "status")
	for _, text := range want {
		if err == nil && !strings.Contains(out, text) {
			err = fmt.Errorf("the status of %s lacks %q:\n%s", n.Name, text, out)
		}
	}
	return err
}

// WaitActive waits until all running nodes are Up and serve clients.
func (c *Cluster) WaitActive(tb testing.TB) {
	tb.Helper()
	Wait(tb, c.active)
}

// active returns an error unless all running nodes are Up. If all nodes run, they must also have
// regained their votes, because until then the next failure could cost the quorum. Of an even
// number of nodes, one has no vote.
func (c *Cluster) active() error {
	up := regexp.MustCompile(`(?m)^\d+ .* up .* true `)
	for _, n := range c.Nodes {
		if !n.Running() {
			continue
		}
		out, err := n.Clusd("", "status")
		if err != nil {
			return err
		}
		want := 0
		for _, o := range c.Nodes {
			if o.Running() {
				want++
			}
		}
		if got := len(up.FindAllString(out, -1)); got < want {
			return fmt.Errorf("%d of %d nodes are up and serve:\n%s", got, want, out)
		}
		votes := fmt.Sprintf("of %d votes needed", want-(want+1)%2)
		if want == len(c.Nodes) && !strings.Contains(out, votes) {
			return fmt.Errorf("the status of %s lacks %q:\n%s", n.Name, votes, out)
		}
	}
	return nil
}

// ThreeVotes waits until the first running node counts three votes: those of three nodes, or of two
// nodes and a witness. With fewer, the next failure could cost the quorum.
func (c *Cluster) ThreeVotes(ctx context.Context) error {
	return Poll(ctx, Patience, func() error {
		at := slices.IndexFunc(c.Nodes, (*Node).Running)
		if at < 0 {
			return errors.New("no node is running")
		}
		return c.Nodes[at].CheckStatus("of 3 votes needed")
	})
}

// WaitVoters waits until the asked node reports that every node serves and has a vote.
func (c *Cluster) WaitVoters(tb testing.TB, asked *Node) {
	tb.Helper()
	voter := regexp.MustCompile(`(?m)^\d+ .* true +yes `)
	Wait(tb, func() error {
		out, err := asked.Clusd("", "status")
		if err == nil && len(voter.FindAllString(out, -1)) < len(c.Nodes) {
			err = fmt.Errorf("not all nodes have a vote:\n%s", out)
		}
		return err
	})
}

// Leader waits until there is a running leader, and returns it. If the running nodes disagree, the
// highest term decides.
func (c *Cluster) Leader(ctx context.Context) (leader *Node, err error) {
	err = Poll(ctx, Patience, func() error {
		newest := 0
		for _, n := range c.Nodes {
			if !n.Running() {
				continue
			}
			id, term, statusErr := n.leader()
			if statusErr != nil {
				return statusErr
			}
			if term > newest && id > 0 && id <= len(c.Nodes) && c.Nodes[id-1].Running() {
				leader, newest = c.Nodes[id-1], term
			}
		}
		if newest == 0 {
			return errors.New("there is no leader")
		}
		return nil
	})
	return leader, err
}

// WaitLeader is like Leader, but fails the test on an error.
func (c *Cluster) WaitLeader(tb testing.TB) *Node {
	tb.Helper()
	n, err := c.Leader(tb.Context())
	if err != nil {
		tb.Fatal(err)
	}
	return n
}

// leader returns the node's term and the ID of that term's leader, or 0 if the node knows none.
func (n *Node) leader() (id, term int, err error) {
	out, err := n.Clusd("", "status")
	if err != nil {
		return 0, 0, err
	}
	if m := regexp.MustCompile(`, term (\d+),`).FindStringSubmatch(out); m != nil {
		term, err = strconv.Atoi(m[1])
	}
	if m := regexp.MustCompile(`(?m)^(\d+) .* leader `).FindStringSubmatch(out); m != nil && err == nil {
		id, err = strconv.Atoi(m[1])
	}
	return id, term, err
}
