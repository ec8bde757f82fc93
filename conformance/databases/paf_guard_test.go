//go:build long

package databases

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/conformance/nodes"
)

// PAF refuses to promote a standby that lacks the last checkpoint of the demoted primary.
func TestPAFRefusesLossySwitchover(t *testing.T) {
	p, all := servePAF(t)
	c := p.cluster
	each(t, all, func(s *subject) error {
		old, began := s.primary, time.Now()
		// s.standbys leaves out a standby that has only just started.
		others := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *nodes.Node) bool { return n == old })
		err := nodes.Each(others, func(n *nodes.Node) error { return n.Host.Drop("tcp sport 5432 ip saddr != 127.0.0.1") })
		if err != nil {
			return err
		}
		if _, err = p.query(old, "SET synchronous_commit = local; CREATE TABLE late AS SELECT generate_series(1, 1000)"); err != nil {
			return err
		}
		refusal := c.run(old, "clusctl clone switchover paf --yes --wait "+s.standbys[0].Name)
		if refusal == nil {
			return errors.New("the switchover has succeeded")
		}
		t.Log(refusal)
		if err = c.Network.Heal(); err != nil {
			return err
		}
		if err = s.resumesOn(t, old, began); err != nil {
			return err
		}
		if out, _ := c.shell(old, "clusctl resource logs paf-"+others[0].Name+"; clusctl resource logs paf-"+others[1].Name); !strings.Contains(out, "Did not receive the shutdown checkpoint") {
			return fmt.Errorf("the agent's check has not run:\n%s", out)
		}
		if rows, failed := p.query(old, "SELECT count(*) FROM late"); rows != "1000" {
			return errors.Join(failed, fmt.Errorf("%s of 1000 rows are left", rows))
		}
		return nil
	})
}

// No crash leaves a server stuck, whether a process, the lease or the power has ended.
func TestPAFAfterCrashes(t *testing.T) {
	p, all := servePAF(t)
	c := p.cluster
	inPlace := func(fault func(*subject) error) func(*testing.T) {
		return func(t *testing.T) { //nolint:thelper // a subtest
			each(t, all, func(s *subject) error {
				old, began := s.primary, time.Now()
				if err := fault(s); err != nil {
					return err
				}
				return s.resumesOn(t, old, began)
			})
		}
	}
	_ = t.Run("standby", inPlace(func(s *subject) error { return p.killPostmaster(s.standbys[0]) })) &&
		t.Run("power of all nodes", inPlace(func(*subject) error {
			return errors.Join(nodes.Each(c.Nodes, (*nodes.Node).Crash), nodes.Each(c.Nodes, (*nodes.Node).Restart))
		})) &&
		t.Run("primary without restarts", func(t *testing.T) {
			each(t, all, func(s *subject) error {
				old, began := s.primary, time.Now()
				if err := errors.Join(c.run(old, "clusctl resource set paf-"+old.Name+" RestartThreshold=0"), p.killPostmaster(old)); err != nil {
					return err
				}
				if err := s.takeOver(t, time.Now()); err != nil {
					return err
				}
				refusal := c.run(old, "clusctl resource online --wait paf-"+old.Name)
				if refusal == nil || !strings.Contains(refusal.Error(), "the server crashed as the primary") {
					return errors.Join(errors.New("the start of the old primary was not refused"), refusal)
				}
				return s.recover(t, old, false, began)
			})
		})
}
