//go:build long

package guests

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"strconv"
	"testing"
	"time"

	"clusd/conformance/internal/guestlab"
	"clusd/conformance/nodes"
	"clusd/internal/api/migration"
)

// moment says when a round injects its fault.
type moment string

const (
	atRequest   moment = "after the request"
	atSending   moment = "while it is sent"     // live: the target has a QEMU; quick: the guest has paused
	atLastReply moment = "at the last reply"    // live: the target has all memory, and the source does not know
	atHandover  moment = "after the handover"   // the source's QEMU is gone
	atRestore   moment = "while it is restored" // quick: the target has a QEMU
)

// round is one migration with one fault.
type round struct {
	lab
	t        *testing.T
	random   *rand.Rand
	guest    *guestlab.Guest
	kind     migration.Kind
	from, to *nodes.Node
	moment   moment
	proxy    *guestlab.Proxy // of the target; nil for a quick migration

	sourceGone bool // the source had no QEMU when a killed libvirtd came back
}

// fault is something that goes wrong during a migration.
type fault struct {
	name string
	// inject returns a function that repairs the damage, or nil.
	inject    func(r *round) (repair func())
	mayReboot func(r *round) bool
	liveOnly  bool
}

func never(*round) bool  { return false }
func always(*round) bool { return true }

// onceHandedOver reports whether the target may have the only copy. In a live round the proxy
// prevents that until the fault is in place.
func onceHandedOver(r *round) bool { return r.moment == atHandover || r.kind == migration.Quick }

// onceUnproved reports whether the source's libvirtd may have died between the end of its QEMU and its
// answer. Nothing then proves that the memory has arrived, so the rule demands a boot.
func onceUnproved(r *round) bool { return r.sourceGone && r.moment != atRestore }

func source(r *round) *nodes.Node { return r.from }
func target(r *round) *nodes.Node { return r.to }

func faults() []fault {
	return []fault{
		{name: "kill the source's clusd", inject: killClusd(source), mayReboot: always},
		{name: "kill the target's clusd", inject: killClusd(target), mayReboot: onceHandedOver},
		{name: "kill the source's libvirtd", inject: killLibvirt(source), mayReboot: onceUnproved},
		{name: "kill the target's libvirtd", inject: killLibvirt(target), mayReboot: never},
		{name: "kill the source's QEMU", inject: killQEMU(source), mayReboot: always},
		// The proxy holds a reply that already says that the copy has arrived.
		{name: "kill the target's QEMU", inject: killQEMU(target), mayReboot: func(r *round) bool { return onceHandedOver(r) || r.proxy.Holding() }},
		{name: "crash the source", inject: crash(source), mayReboot: always},
		{name: "crash the target", inject: crash(target), mayReboot: onceHandedOver},
		{name: "cut the source off", inject: cutOff(source), mayReboot: always},
		{name: "cut the target off", inject: cutOff(target), mayReboot: onceHandedOver},
		{name: "cut the link between both for 1 s", inject: cutLink, mayReboot: never},
		{name: "cancel", inject: cancel, mayReboot: never},
		{name: "lose the last reply", inject: loseReply, mayReboot: never, liveOnly: true},
	}
}

func killClusd(side func(*round) *nodes.Node) func(*round) func() {
	return func(r *round) func() {
		check(r.t, side(r).Kill())
		return func() { check(r.t, side(r).Start()) }
	}
}

func killLibvirt(side func(*round) *nodes.Node) func(*round) func() {
	return func(r *round) func() {
		check(r.t, r.On(side(r)).KillLibvirt())
		return func() {
			r.sourceGone = !r.guest.HasCopy(r.On(r.from))
			check(r.t, r.On(side(r)).StartLibvirt())
		}
	}
}

func killQEMU(side func(*round) *nodes.Node) func(*round) func() {
	return func(r *round) func() {
		found, err := r.guest.Kill(r.On(side(r)))
		if check(r.t, err); !found {
			r.t.Log("there was no QEMU to kill")
		}
		return nil
	}
}

func crash(side func(*round) *nodes.Node) func(*round) func() {
	return func(r *round) func() {
		check(r.t, r.Crash(side(r)))
		return func() { check(r.t, r.Restart(side(r))) }
	}
}

// cutOff partitions a node until the others have declared it down, and run the guest.
func cutOff(side func(*round) *nodes.Node) func(*round) func() {
	return func(r *round) func() {
		n := side(r)
		check(r.t, errors.Join(r.Network.Partition(n.Host), n.Host.Drop("meta nfproto ipv6")))
		return func() {
			nodes.Wait(r.t, func() error {
				// A node that is cut off takes long to refuse, so ask another.
				out, err := r.Clusctl(r.t.Context(), r.Next(n), "node", "list")
				if err == nil && !regexp.MustCompile(`(?m)^`+n.Name+` +Down`).MatchString(out) {
					err = fmt.Errorf("%s is not down:\n%s", n, out)
				}
				return err
			})
			check(r.t, r.Network.Heal())
		}
	}
}

func cutLink(r *round) func() {
	check(r.t, r.Network.SetLoss(func(a, b int) int {
		if a == r.from.Index && b == r.to.Index || a == r.to.Index && b == r.from.Index {
			return 100
		}
		return 0
	}))
	return func() { check(r.t, r.Network.Heal()) }
}

func cancel(r *round) func() {
	if out, err := r.Clusctl(r.t.Context(), r.from, "group", "cancel", r.guest.Name); err != nil {
		r.t.Log("too late: ", out)
	}
	return nil
}

func loseReply(r *round) func() {
	r.proxy.DropLastReply()
	r.proxy.Release()
	r.await(func() bool { return r.proxy.Dropped() > 0 })
	return nil
}

// await polls so often that it can hit a short phase.
func (r *round) await(cond func() bool) {
	r.t.Helper()
	for began := time.Now(); !cond(); time.Sleep(3 * time.Millisecond) {
		if time.Since(began) > nodes.Patience {
			r.t.Fatalf("the migration has not reached the moment %q; %s", r.moment, r.Why(r.guest.Resource))
		}
	}
}

// awaitMoment returns at the round's moment, or a random time later.
func (r *round) awaitMoment() {
	jitter := 300 * time.Millisecond
	switch {
	case r.moment == atRequest:
	case r.moment == atLastReply:
		r.await(r.proxy.Holding)
	case r.moment == atHandover:
		jitter = 100 * time.Millisecond
		r.await(func() bool { return !r.guest.HasCopy(r.On(r.from)) })
	case r.moment == atSending && r.kind == migration.Quick:
		jitter = 100 * time.Millisecond
		r.await(func() bool {
			runs := r.guest.Runs(r.t)
			return time.Since(runs[len(runs)-1].Ended) > 100*time.Millisecond || runs[len(runs)-1].Node != r.from.Name
		})
	default:
		jitter = time.Second
		r.await(func() bool { return r.guest.HasCopy(r.On(r.to)) })
	}
	time.Sleep(time.Duration(r.random.Int64N(int64(jitter))))
}

func pick[T any](random *rand.Rand, list ...T) T { return list[random.IntN(len(list))] }

// play draws a round from its seed, and returns how it has ended.
func (l lab) play(t *testing.T, seed uint64, shared, onDisk *guestlab.Guest) (outcome string) {
	t.Helper()
	r := &round{lab: l, t: t, random: rand.New(rand.NewPCG(seed, 0)), guest: shared, kind: migration.Live}
	f := pick(r.random, faults()...)
	r.moment = pick(r.random, atRequest, atSending, atSending, atLastReply, atLastReply, atHandover, atHandover)
	if f.liveOnly {
		r.moment = atLastReply
	} else if r.random.IntN(5) < 2 {
		r.guest, r.kind = pick(r.random, shared, onDisk, onDisk), migration.Quick
		r.moment = pick(r.random, atRequest, atSending, atSending, atHandover, atRestore, atRestore)
	}
	r.from = r.guest.WaitOn(t, nil)
	r.to = pick(r.random, l.Next(r.from), l.Next(l.Next(r.from)))
	t.Logf("%s migration of %s from %s to %s: %s %s", r.kind, r.guest.Name, r.from, r.to, f.name, r.moment)
	boots := r.guest.Boots(t)
	if r.kind == migration.Live {
		if r.proxy = l.On(r.to).Intercept(t); r.moment != atHandover {
			r.proxy.HoldLastReply()
		}
	}
	r.request()
	r.awaitMoment()
	repair := f.inject(r)
	if r.proxy != nil {
		r.proxy.Close()
	}
	if repair != nil {
		time.Sleep(time.Duration(r.random.Int64N(int64(time.Second))))
		repair()
	}
	l.WaitActive(t)
	last := l.ended(t, r.guest)
	owner := r.guest.WaitOn(t, nil)
	switch {
	case r.guest.Boots(t) > boots && !f.mayReboot(r):
		t.Errorf("the guest has rebooted: %v; %s", last, l.Why(r.guest.Resource))
		fallthrough
	case r.guest.Boots(t) > boots:
		outcome = "rebooted"
	case owner == r.from:
		outcome = "stayed"
	default:
		outcome = "moved"
	}
	t.Logf("the guest has %s, and runs on %s; last result: %v", outcome, owner, last)
	shared.WaitOn(t, nil)
	onDisk.WaitOn(t, nil)
	return outcome
}

// request begins the migration.
func (r *round) request() {
	r.t.Helper()
	r.MustClusctl(r.t, r.from, "group", "move", r.guest.Name, r.to.Name, "--migration", string(r.kind), "--wait=false")
}

func number(t *testing.T, variable string, otherwise int) uint64 {
	t.Helper()
	n, err := strconv.ParseUint(cmp.Or(os.Getenv(variable), strconv.Itoa(otherwise)), 10, 64)
	if err != nil {
		t.Fatalf("%s: %v", variable, err)
	}
	return n
}

// TestRandom makes ROUNDS migrations, from the seed SEED on, each with a fault. After each one, exactly
// one copy of the guest counts on. It has rebooted only if the fault can destroy its memory.
func TestRandom(t *testing.T) {
	first, rounds := number(t, "SEED", 1), number(t, "ROUNDS", 100)
	l := startLab(t)
	shared := l.AddGuest(t, guestlab.GuestOptions{Name: "Web", FilledMiB: 16})
	onDisk := l.AddGuest(t, guestlab.GuestOptions{Name: "Database", Storage: guestlab.PhysicalDisk, FilledMiB: 16})
	for _, g := range []*guestlab.Guest{shared, onDisk} {
		l.ctl(t, "group", "set", g.Name, "FailoverThreshold=1000")
		l.ctl(t, "resource", "set", g.Resource, "RestartThreshold=1000", "LooksAlivePollInterval=2000")
	}
	outcomes := map[string]int{}
	for seed := first; seed < first+rounds; seed++ {
		if !t.Run(fmt.Sprint("SEED=", seed), func(t *testing.T) { outcomes[l.play(t, seed, shared, onDisk)]++ }) {
			return
		}
	}
	t.Logf("%d migrations: %v", rounds, outcomes)
	shared.Remove(t)
	onDisk.Remove(t)
}
