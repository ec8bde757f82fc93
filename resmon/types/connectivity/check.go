// Package connectivity implements the resource type Connectivity Check. Each instance of such a
// clone sets an attribute of its node to the number of hosts that answer ICMP echo requests.
//
// An online instance runs one goroutine for each host, and one that reports the result. They end
// before Offline, Terminate or Close returns.
package connectivity

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"clusd/internal/api/attribute"
	"clusd/resmon/types"
)

const (
	maxHosts      = 64
	maxMultiplier = 1_000_000
	maxDampening  = 3_600_000 // milliseconds

	// reportInterval is how often an instance counts its hosts. Together with probeInterval it must
	// stay well below the planner's least dampening.
	reportInterval = 250 * time.Millisecond
	// verifyInterval is how often an unchanged result is compared with the stored attribute.
	verifyInterval = 30 * time.Second
	// callTimeout limits one call to the cluster.
	callTimeout = 2 * time.Second
)

// Kind returns the type.
func Kind() types.Kind {
	return types.Kind{Code: checkType{}, Info: types.Info{
		Name: attribute.CheckType, LooksAlive: types.DefaultLooksAlive, IsAlive: types.DefaultIsAlive,
		Contained: true, Suspendable: true, Check: validate, Properties: []types.Property{
			{Name: attribute.CheckHosts, Format: types.MultiSZ, Default: []string(nil), Required: true},
			{Name: attribute.CheckAttribute, Format: types.SZ, Default: attribute.DefaultCheckAttribute},
			{Name: attribute.CheckMultiplier, Format: types.DWORD, Default: uint32(1), Min: 1, Max: maxMultiplier},
			{Name: attribute.CheckDampening, Format: types.DWORD, Default: uint32(attribute.DefaultCheckDampening), Max: maxDampening},
		},
	}}
}

func attributeName(p types.Properties) string {
	return cmp.Or(p.Text(attribute.CheckAttribute), attribute.DefaultCheckAttribute)
}

func validate(p types.Properties) error {
	hosts := p.Texts(attribute.CheckHosts)
	if len(hosts) > maxHosts {
		return fmt.Errorf("%s has %d entries: give at most %d", attribute.CheckHosts, len(hosts), maxHosts)
	}
	if at := slices.IndexFunc(hosts, func(host string) bool { return !validHost(host) }); at >= 0 {
		return fmt.Errorf("%q in %s is no address or name of one host: list each host separately", hosts[at], attribute.CheckHosts)
	}
	return attribute.ValidateName(attributeName(p))
}

// clusterEnv is the Env of a host that can reach the cluster.
type clusterEnv interface {
	types.Env
	Cluster() types.Cluster
}

type checkType struct{}

func (checkType) Open(env types.Env, r types.Resource) (types.Instance, error) {
	env.PollLooksAlive(false) // the reporter reports its own failure
	return &check{env: env, resource: r, probe: echo}, nil
}

// check is an instance.
type check struct {
	env      types.Env
	resource types.Resource
	probe    probeFunc

	mu   sync.Mutex // guards stop
	stop func()     // ends the goroutines and waits for them; nil while the instance is offline
}

func (c *check) attribute() types.Attribute {
	return types.Attribute{Lifetime: types.Reboot, Name: attributeName(c.resource.Properties)}
}

// Online returns when the first result is stored, whatever it is. A node that reaches no host is
// no failure of the check.
func (c *check) Online(ctx context.Context) error {
	env, linked := c.env.(clusterEnv)
	if !linked || c.resource.Clone == nil {
		return &types.Failure{Retry: types.RetryNowhere, Err: errors.New("a connectivity check runs only as a clone: delete the resource, and create a clone")}
	}
	c.halt()
	running, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var wg sync.WaitGroup
	r := &reporter{check: c, cluster: env.Cluster(), stored: make(chan struct{})}
	for _, name := range c.resource.Properties.Texts(attribute.CheckHosts) {
		h := &host{name: name}
		r.hosts = append(r.hosts, h)
		wg.Go(func() { h.watch(running, c.probe) })
	}
	failed := make(chan error, 1)
	wg.Go(func() { failed <- r.run(running) })
	c.mu.Lock()
	c.stop = func() { cancel(); wg.Wait() }
	c.mu.Unlock()
	select {
	case <-r.stored:
		return nil
	case err := <-failed:
		return err
	case <-ctx.Done():
		return fmt.Errorf("store the first result of the check: %w", ctx.Err())
	}
}

func (c *check) halt() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stop != nil {
		c.stop()
		c.stop = nil
	}
}

// Offline deletes the attribute if it can. The planner ignores that of a stopped check.
func (c *check) Offline(ctx context.Context) error {
	c.halt()
	if env, linked := c.env.(clusterEnv); linked && c.resource.Clone != nil {
		limited, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		_ = env.Cluster().SetAttribute(limited, c.resource.ID, c.attribute(), nil) // a stop must succeed without clusd
	}
	c.env.Status("", 0)
	return nil
}

func (c *check) Terminate(context.Context) error { return c.Close() }

func (c *check) Close() error {
	c.halt()
	return nil
}

func (c *check) LooksAlive(ctx context.Context) error { return c.IsAlive(ctx) }

func (c *check) IsAlive(ctx context.Context) error {
	if active, err := c.Active(ctx); !active {
		return cmp.Or(err, errors.New("the check is not running"))
	}
	return nil
}

func (c *check) Active(context.Context) (bool, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stop != nil, nil
}

// reporter keeps the attribute equal to the result of one run of a check.
type reporter struct {
	*check
	cluster types.Cluster
	hosts   []*host
	stored  chan struct{} // closed when the first result is stored

	value    string    // as last read from the cluster
	verified time.Time // when that was
}

// run reports until ctx ends, or until the node turns out to be unable to send requests.
func (r *reporter) run(ctx context.Context) error {
	tick := time.NewTicker(reportInterval)
	defer tick.Stop()
	announce := sync.OnceFunc(func() { close(r.stored) })
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
		count, known, err := answering(r.hosts)
		if err != nil {
			r.env.Failed(err.Error())
			return &types.Failure{Retry: types.RetryElsewhere, Err: err}
		}
		if known && r.report(ctx, count) {
			announce()
		}
	}
}

// report stores a result, and reports whether the cluster has it. It reads the attribute back,
// because a node without a lease discards its writes.
func (r *reporter) report(ctx context.Context, count int) bool {
	value := strconv.Itoa(count * int(max(r.resource.Properties.Number(attribute.CheckMultiplier), 1)))
	if value == r.value && time.Since(r.verified) < verifyInterval {
		return true
	}
	r.env.Status(fmt.Sprintf("%d of %d hosts answer", count, len(r.hosts)), 0)
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	var err error
	if r.value, err = r.cluster.Attribute(ctx, r.resource.ID, r.attribute()); err == nil && r.value == value {
		r.verified = time.Now()
		return true
	}
	r.value = ""
	_ = r.cluster.SetAttribute(ctx, r.resource.ID, r.attribute(), &value) // the next report shows whether it has worked
	return false
}
