//go:build system || long

package sequences

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"clusd/conformance/internal/rig"
	"clusd/conformance/nodes"
	"clusd/internal/api/clones"
	"clusd/internal/api/control"
	"clusd/internal/testkit/sequence"
	"clusd/opnums/client"
)

// This file checks that a cluster has recovered.

// recoveryBound is how long the cluster may take to become whole after the last repair. The fixed
// part is for timeouts that do not depend on the lease, such as TCP's and the restart policy's.
func recoveryBound(s sequence.Shape) time.Duration { return 30*time.Second + 6*s.Lease() }

// awaitWhole waits until the cluster is whole, and is so again after the time settle without having
// started anything. A cluster may seem whole before it has noticed the last fault. It returns the
// time until the first of those two checks, and what the cluster lacked last.
func (c *cluster) awaitWhole(ctx context.Context, bound, settle time.Duration) (took time.Duration, lacked string, err error) {
	began := time.Now()
	err = nodes.Poll(ctx, bound, func() error {
		problem := c.checkWhole(ctx)
		if took = time.Since(began); problem == nil && settle > 0 {
			problem = c.checkSettled(ctx, settle)
		}
		if problem != nil {
			lacked, problem = problem.Error(), errors.Join(problem, c.administer(ctx), c.ClearQuarantine(ctx))
			nodes.Sleep(ctx, 200*time.Millisecond) // each check starts several processes
		}
		return problem
	})
	if err != nil {
		err = fmt.Errorf("the cluster is not whole: %w", errors.Join(err, c.Run(rig.CheckTimeout, "", "status")))
	}
	return took, lacked, err
}

// administer acts where clusd is meant to wait for an administrator.
func (c *cluster) administer(ctx context.Context) error {
	return errors.Join(c.nameLostPrimary(ctx), c.StartCrashed(ctx))
}

// nameLostPrimary names a primary if no instance has the data any more, as after an eviction.
func (c *cluster) nameLostPrimary(ctx context.Context) error {
	var list []clones.Clone
	err := c.withClient(ctx, c.Members[0], func(cl *client.Client) error {
		const bufferSize = 64 << 10
		data, failed := cl.Cluster().ControlSized(control.ListClones.Code, nil, bufferSize)
		return cmp.Or(failed, json.Unmarshal(data, &list))
	})
	if err != nil || len(list) == 0 || slices.ContainsFunc(list[0].Instances, func(i clones.Instance) bool { return !i.Behind }) {
		return err
	}
	return c.Ask("clone", "promote", instance, c.Members[0].Name, "--yes")
}

// checkSettled waits, and returns an error unless the cluster is then whole and has started nothing.
func (c *cluster) checkSettled(ctx context.Context, settle time.Duration) error {
	before, err := c.estate.starts()
	nodes.Sleep(ctx, settle)
	if err = errors.Join(err, c.checkWhole(ctx)); err != nil {
		return err
	}
	after, err := c.estate.starts()
	if err == nil && after != before {
		err = errors.New("applications are still being started")
	}
	return err
}

// checkWhole returns an error unless all nodes serve and vote, and all applications run where the
// cluster says. `clusctl status` must agree.
func (c *cluster) checkWhole(ctx context.Context) error {
	if err := c.CheckVoters(); err != nil {
		return err
	}
	if err := c.checkGroups(ctx); err != nil {
		return err
	}
	return c.CheckStatus()
}

func (c *cluster) checkGroups(ctx context.Context) error {
	owners := map[string]string{}
	since := c.estate.now()
	err := c.withClient(ctx, c.Members[0], func(cl *client.Client) error {
		groups, err := cl.GroupList()
		for _, g := range groups {
			if client.Groups.StateName(g.State) == "Online" {
				owners[g.Name] = g.Owner
			}
		}
		return err
	})
	if err != nil {
		return err
	}
	nodes.Sleep(ctx, 5*c.estate.every)
	running := func(application, group string) error {
		if owners[group] == "" {
			return fmt.Errorf("group %s is not online", group)
		}
		runs, unread := c.estate.runs(application)
		return errors.Join(unread, checkRunning(application, runs, owners[group], since))
	}
	for _, group := range singles() {
		err = errors.Join(err, running(group, group))
	}
	for _, m := range c.Members {
		err = errors.Join(err, running(instance, instance+"-"+m.Name))
	}
	return err
}

// withClient calls fn with a client of one node.
func (c *cluster) withClient(ctx context.Context, m *rig.Member, fn func(*client.Client) error) error {
	return c.Cluster.Network.Do(func() error {
		cl, err := client.Dial(ctx, client.Config{Nodes: []string{m.Endpoint()}, User: nodes.User, Password: nodes.Password, Timeout: rig.CheckTimeout})
		if err != nil {
			return err
		}
		defer cl.Close()
		return fn(cl)
	})
}

// checkReplicas waits until all nodes return the same registry. It has to wait because a write
// whose client gave up may still be applied.
func (c *cluster) checkReplicas(ctx context.Context) error {
	return nodes.Poll(ctx, c.bound, func() error {
		trees := make([]*client.Tree, len(c.Members))
		for i, m := range c.Members {
			err := c.withClient(ctx, m, func(cl *client.Client) (err error) {
				trees[i], err = cl.ReadTree("")
				return err
			})
			if err == nil {
				err = checkEqual(trees[0], trees[i])
			}
			if err != nil {
				return fmt.Errorf("compare the replicas of %s and %s: %w", c.Members[0].Name, m.Name, err)
			}
		}
		return nil
	})
}

// checkEqual returns an error that names the first key in which two trees differ.
func checkEqual(a, b *client.Tree) error {
	same := func(x, y client.Value) bool { return reflect.DeepEqual(x, y) }
	if a.Path != b.Path || len(a.Keys) != len(b.Keys) || !slices.EqualFunc(a.Values, b.Values, same) {
		return fmt.Errorf("the key %q differs", a.Path)
	}
	for i := range a.Keys {
		if err := checkEqual(a.Keys[i], b.Keys[i]); err != nil {
			return err
		}
	}
	return nil
}
