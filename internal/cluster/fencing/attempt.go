package fencing

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/resmon/types"
	"clusd/resmon/types/stonith"
)

const (
	// settleTime is how long a device may take to act on an "off" that its agent reported as failed.
	settleTime = 5 * time.Second
	// checkInterval is how often an attempt checks this node's lease, or the state of its target.
	checkInterval = 50 * time.Millisecond
	// slack is the time that an attempt has for its commits and for reading meta-data.
	slack = 20 * time.Second
)

var who = registry.Who{Call: "fencing"}

var (
	errNotBegun = errors.New("the attempt is not needed, or another node makes it")
	errNoLease  = errors.New("this node has lost its lease")
	errTooLate  = errors.New("the attempt has taken too long")
)

// attempt is an Attempt that this node makes.
type attempt struct {
	Attempt
	s       *Service
	target  uint32
	name    string // of the target
	self    string // the name of this node
	devices []Device
	kinds   map[string]types.Info // the types of the devices that could be described beforehand
	log     zerolog.Logger

	failures []string
	offs     unconfirmed
}

// fence makes one attempt, unless another node is quicker.
func (s *Service) fence(ctx context.Context, target uint32) {
	incarnation, _ := s.db.RunLease()
	a := &attempt{s: s, target: target}
	a.ID, a.By = rand.Uint64(), failover.Place{Node: s.db.NodeID(), Incarnation: incarnation} //nolint:gosec // no secret
	a.describe()
	proposed := time.Now()
	if err := a.commit(ctx, a.begin); err != nil {
		return
	}
	a.log = s.log.With().Str("target", a.name).Logger()
	acting, stop := a.whileAllowed(ctx, proposed.Add(a.Limit))
	a.act(acting)
	stop()
	sleep(ctx, time.Until(a.offs.settled()))
	open := true
	err := a.edit(ctx, func(_ *registry.Tx, r *Record, _ registry.NodeState) error {
		open = r.end(a.ID)
		return nil
	})
	if err == nil && !open {
		s.count(Late)
		a.log.Error().Msg("a fence agent ended after the cluster had given up on it: it may have switched off the node after its return")
	}
}

// commit repeats an update until it succeeds, ctx ends, or it returns errNotBegun.
func (a *attempt) commit(ctx context.Context, update func(tx *registry.Tx) error) error {
	for {
		err := a.s.db.Commit(ctx, who, update)
		if err == nil || ctx.Err() != nil || errors.Is(err, errNotBegun) {
			return err
		}
		a.s.log.Debug().Err(err).Msg("failed to update the fencing record, retrying")
		sleep(ctx, pollInterval)
	}
}

func (a *attempt) edit(ctx context.Context, change func(tx *registry.Tx, r *Record, target registry.NodeState) error) error {
	return a.commit(ctx, func(tx *registry.Tx) error {
		return edit(tx, a.target, func(r *Record, target registry.NodeState, _ nodeStates) error { return change(tx, r, target) })
	})
}

// describe reads the meta-data that the limit depends on, because a transaction must run no agent.
func (a *attempt) describe() {
	var devices []Device
	_ = a.s.db.Local(func(tx *registry.Tx) (err error) { // begin reads them again, and reports a failure
		if a.self, _, err = devicesOf(tx, a.By.Node); err == nil {
			_, devices, err = devicesOf(tx, a.target)
		}
		return err
	})
	a.kinds = map[string]types.Info{}
	for _, d := range devices {
		if info, err := describe(a.s.findType, d.Type); err == nil { // act reports a failure
			a.kinds[d.Type] = info
		}
	}
}

// agentTime returns the time that the devices can need: for each, two runs of status, off, status
// and on, and then the longest wait for an "off" that was not confirmed.
func (a *attempt) agentTime() time.Duration {
	const runs = 5
	var agents, wait time.Duration
	for _, d := range a.devices {
		device := stonith.Device{Type: a.kinds[d.Type], Properties: d.Properties}
		agents, wait = agents+runs*device.Timeout(), max(wait, device.Linger())
	}
	return agents + wait
}

// begin reads the devices and opens the attempt.
func (a *attempt) begin(tx *registry.Tx) error {
	begun := false
	err := edit(tx, a.target, func(r *Record, target registry.NodeState, nodes nodeStates) (err error) {
		if begun = r.index(a.ID) >= 0; begun { // an earlier commit has succeeded after all
			return nil
		}
		if a.name, a.devices, err = devicesOf(tx, a.target); err != nil {
			return err
		}
		a.Limit = slack + a.downTimeout() + a.agentTime()
		needed, _, err := a.s.needed(tx, target)
		begun = r.begin(a.Attempt, target, nodes, needed)
		return err
	})
	if err == nil && !begun {
		return errNotBegun
	}
	return err
}

// whileAllowed returns a context that ends at the deadline, or when this node loses its run lease.
func (a *attempt) whileAllowed(ctx context.Context, deadline time.Time) (_ context.Context, stop func()) {
	ctx, release := context.WithDeadlineCause(ctx, deadline, errTooLate)
	ctx, cancel := context.WithCancelCause(ctx)
	check := func() {
		if incarnation, left := a.s.db.RunLeaseLeft(); incarnation != a.By.Incarnation || left == 0 {
			cancel(errNoLease)
		}
	}
	check()
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ; ctx.Err() == nil; check() {
			sleep(ctx, checkInterval)
		}
	}()
	return ctx, func() {
		cancel(nil)
		release()
		<-done
	}
}

// act tries the devices until one has switched its plug off. If none has, it watches those that
// may still do so.
func (a *attempt) act(ctx context.Context) {
	if len(a.devices) == 0 {
		a.fail(ctx, "", errors.New(noDevice(a.name)))
	}
	for _, d := range a.devices {
		a.log.Warn().Str("device", d.Name).Msg("switching the node off")
		u := use{name: d.Name}
		var err error
		if u.device, err = Open(a.s.db, a.s.findType, d); err == nil {
			u.Outcome, err = u.device.Off(ctx, a.name, a.self)
		}
		if err == nil {
			a.finish(ctx, &u)
			return
		}
		a.offs.add(&u)
		if a.fail(ctx, d.Name, err); ctx.Err() != nil {
			return
		}
	}
	isOff := func(ctx context.Context, u *use) bool {
		off, _ := u.device.IsOff(ctx, a.name) // the failure of this device is recorded already
		return off
	}
	if u := a.offs.watch(ctx, isOff); u != nil {
		a.finish(ctx, u)
	}
}

// finish reports a power-off, and switches the power on again.
func (a *attempt) finish(ctx context.Context, u *use) {
	name, device := u.name, u.device
	err := a.confirm(ctx, name)
	if err != nil {
		a.fail(ctx, name, err)
	} else {
		a.s.count(Confirmed)
		a.failures = nil
		a.log.Warn().Str("device", name).Msg("the node is off")
	}
	if err == nil && device.Properties.Number(stonith.StayOff) != 0 {
		return
	}
	if u.Suspended {
		a.log.Warn().Str("device", name).Msg("left the node off: it was off already, and may only be suspended")
		return
	}
	sleep(ctx, time.Until(a.offs.settled()))
	if err = device.On(ctx, a.name); err != nil {
		a.fail(ctx, name, err)
		return
	}
	a.log.Info().Str("device", name).Msg("switched the node on again")
}

// downTimeout is how long a node that is off may still count as Up.
func (a *attempt) downTimeout() time.Duration { return 3*a.s.db.Constants().Length + settleTime }

// confirm releases the resources of the target. A target that an administrator has fenced may
// still be Up, and then has to go Down first.
func (a *attempt) confirm(ctx context.Context, device string) error {
	for limit := time.Now().Add(a.downTimeout()); a.s.db.NodeUp(a.target) && time.Now().Before(limit) && ctx.Err() == nil; {
		sleep(ctx, checkInterval)
	}
	confirmed, up := false, false
	err := a.edit(ctx, func(tx *registry.Tx, r *Record, target registry.NodeState) error {
		if confirmed, up = r.confirm(a.ID, target, device), target.Up; !confirmed {
			return nil
		}
		return a.s.planner.Release(tx, failover.Place{Node: a.target, Incarnation: r.Incarnation}, a.ID, device)
	})
	switch {
	case err != nil:
		return fmt.Errorf("record the power-off: %w", errors.Join(context.Cause(ctx), err))
	case up:
		return fmt.Errorf("the device reports that the power is off, but %s is up: check that %s names the right machine", a.name, stonith.Plugs)
	case !confirmed:
		return errTooLate
	}
	return nil
}

// fail logs and records a failure.
func (a *attempt) fail(ctx context.Context, device string, err error) {
	a.s.count(Failed)
	a.log.Error().Err(err).Str("device", device).Msg("failed to fence the node")
	a.failures = append(a.failures, strings.TrimPrefix(device+": "+err.Error(), ": "))
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	_ = a.edit(ctx, func(_ *registry.Tx, r *Record, _ registry.NodeState) error { // the log has the failure anyway
		r.fail(a.ID, strings.Join(a.failures, "; "))
		return nil
	})
}
