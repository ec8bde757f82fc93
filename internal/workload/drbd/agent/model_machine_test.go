package agent

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/bits"
	"net/netip"
	"slices"

	"clusd/internal/workload/drbd/drbddev"
	"clusd/internal/workload/drbd/rule"
)

// This file puts the model of the kernel behind the agent's interfaces machine and files.

var (
	errRefused = errors.New("DRBD refuses the command")
	errFlaky   = errors.New("the command cannot be started")
	errDisk    = errors.New("input/output error")
)

func (p *process) prepare(context.Context) error { return nil }
func (p *process) users(string) string           { return "a user" }

func (p *process) readStatus(uint32) (rule.Status, rule.Counters, error) {
	p.mayInterrupt()
	n := p.n
	counters := rule.Counters{WrittenKiB: n.writtenKiB, OutOfSyncKiB: uint64(bits.OnesCount64(uint64(n.meta.dirty))) * blockKiB}
	if n.hanging {
		counters.LocalRequests = 1
	}
	if n.clogged {
		counters.PeerRequests = 1
	}
	if n.clogged && n.phase == source { // writes wait for the part that is being resynced
		counters.LocalRequests = 1
	}
	return n.status(), counters, nil
}

func (p *process) taken(string) bool {
	p.mayInterrupt()
	return p.n.serving
}

func (p *process) withdraw(list []netip.Addr) error {
	p.mayInterrupt()
	p.n.withdrawn = slices.Contains(list, groupAddress)
	return nil
}

func (p *process) cutOff(string) error {
	p.mayInterrupt()
	p.n.serving, p.n.shutDown = false, true
	return nil
}

func (p *process) format(context.Context, uint32, string) error {
	return p.command("format", func(n *node) bool {
		works := n.primary && !n.frozen && n.diskWorks()
		if works {
			n.makeFileSystem()
		}
		return works
	})
}

// command runs a program. do reports whether the kernel accepts it.
func (p *process) command(name string, do func(*node) bool) error {
	p.nextCommand = name
	p.interrupt()
	p.nextCommand = ""
	n := p.n
	if n.flaky && n.w.oneIn(3) {
		return errFlaky
	}
	n.w.changes++
	n.w.note(name)
	if !do(n) {
		return fmt.Errorf("%s: %w", name, errRefused)
	}
	return nil
}

// modelDevice stands for drbddev.Device.
type modelDevice struct{ p *process }

func (p *process) acquire(context.Context, uint32) (device, error) {
	p.mayInterrupt()
	if p.n.lockTaken {
		p.interrupt()
	}
	if p.n.lockTaken {
		return nil, drbddev.ErrBusy
	}
	p.n.lockTaken = true
	return modelDevice{p}, nil
}

func (p *process) unlocked(uint32) device {
	p.n.w.note("command without the lock")
	return modelDevice{p}
}

func (d modelDevice) Release() { d.p.n.lockTaken = false }

func (d modelDevice) Attach(_ context.Context, _ string, l drbddev.Layout) error {
	return d.p.command("attach", func(n *node) bool {
		if n.exists || n.device.Content != rule.Stamped || l.Size != n.device.size {
			n.w.fail(errAttach)
		}
		n.exists = true
		if !n.failing {
			n.attach()
		}
		return !n.failing
	})
}

func (d modelDevice) Connect(_ context.Context, _ drbddev.Endpoints, secret string, yield bool) error {
	return d.p.command("connect", func(n *node) bool {
		if n.phase != unconfigured || n.portTaken {
			return false
		}
		if !n.swapped {
			n.w.note("connect without a swap")
		}
		n.phase, n.yields = listening, yield
		n.secret, n.locked = secret, false
		n.epoch = n.facts().Epoch
		return true
	})
}

func (d modelDevice) ForbidReconnection(context.Context, drbddev.Endpoints) error {
	return d.p.command("lock", func(n *node) bool {
		n.secret, n.locked = fmt.Sprint(n.w.newID()), true
		return n.phase != unconfigured
	})
}

func (d modelDevice) Disconnect(context.Context, drbddev.Endpoints) error {
	return d.p.command("disconnect", func(n *node) bool {
		configured := n.phase != unconfigured
		n.hangUp(unconfigured)
		return configured
	})
}

func (d modelDevice) Promote(context.Context) error      { return d.promote("promote", false) }
func (d modelDevice) PromoteAlone(context.Context) error { return d.promote("promote alone", true) }

func (d modelDevice) promote(name string, force bool) error {
	return d.p.command(name, func(n *node) bool {
		if !n.primary && n.promote(force) {
			n.shutDown, n.withdrawn = false, false
			if !n.deposed {
				n.w.promoted = n
			}
		}
		return n.primary
	})
}

func (d modelDevice) Demote(context.Context) error {
	return d.p.command("demote", func(n *node) bool {
		if !n.serving {
			n.demote()
		}
		return !n.primary
	})
}

func (d modelDevice) Thaw(context.Context) error {
	return d.p.command("thaw", func(n *node) bool {
		if n.shutDown && n.flight.local && !n.withdrawn {
			n.w.fail(errReachable)
		}
		n.resume()
		return true
	})
}

func (d modelDevice) DropDisk(context.Context) error {
	return d.p.command("drop the disk", func(n *node) bool {
		if n.disk == rule.DiskDetached {
			return true
		}
		n.frozen = n.frozen || n.primary
		n.droppedOut = n.droppedOut || n.linked()
		n.disk = rule.DiskDetached
		n.changed()
		n.send((*node).onState, 0)
		return true
	})
}

func (d modelDevice) Remove(context.Context) error {
	return d.p.command("remove", func(n *node) bool {
		if !n.exists || n.serving {
			return false
		}
		if n.primary {
			n.demote()
		}
		n.forget()
		return true
	})
}

// modelBacking stands for drbddev.Backing.
type modelBacking struct {
	p     *process
	count uint32
}

func (p *process) newBacking(drbddev.Layout) backing { return &modelBacking{p: p} }
func (b *modelBacking) Count() uint32                { return b.count }
func (b *modelBacking) Release()                     {}

func (b *modelBacking) Inspect(context.Context) (rule.Backing, error) {
	b.p.mayInterrupt()
	n := b.p.n
	if n.failing {
		return rule.Backing{}, errDisk
	}
	found := n.device.Backing
	found.Coarse, found.Consistent = n.w.coarse, n.device.disk >= rule.DiskOutdated
	if found.Coarse {
		found.Devices = ""
	}
	return found, nil
}

func (b *modelBacking) Open(_ context.Context, o drbddev.Opening) error {
	b.p.interrupt()
	count, empty := o.Count, o.EmptySize > 0
	n := b.p.n
	d := &n.device
	switch {
	case n.failing:
		return errDisk
	case d.Content == rule.Foreign, d.stranger, !empty && d.Content < rule.Unstamped, n.exists:
		n.w.fail(errAttach)
	case empty:
		n.w.note("empty")
		if !n.peer.damaged { // a limit: the peer's report can outlive its copy
			n.overwrites(^n.peer.device.data)
		}
		*d = image{disk: rule.DiskInconsistent, data: garbage, size: o.EmptySize}
		d.current, d.dirty = justCreated, allBlocks
		n.disguised = false
	}
	n.w.changes++
	d.Backing, b.count = rule.Backing{Content: rule.Stamped, Stamp: count, Devices: o.Devices}, count
	return nil
}

func (b *modelBacking) Advance(_ context.Context, recorded uint32) error {
	b.p.mayInterrupt()
	n := b.p.n
	if n.failing || n.hanging {
		return errDisk
	}
	write := func() {
		if !n.w.coarse && b.count == recorded {
			b.count++
			n.device.Stamp, n.device.Closed = b.count, false
		}
	}
	if n.slow {
		n.lateStamp = write
		return context.DeadlineExceeded
	}
	write()
	return nil
}

func (n *node) landStamp() {
	if n.lateStamp != nil {
		n.lateStamp()
		n.lateStamp = nil
	}
}

func (b *modelBacking) MarkClosed(context.Context) error {
	b.p.mayInterrupt()
	if b.p.n.failing {
		return errDisk
	}
	b.p.n.device.Closed = true
	return nil
}

// changeFiles changes the run directory, if it exists.
func (p *process) changeFiles(change func(map[string]string)) error {
	p.mayInterrupt()
	if p.n.files == nil {
		return fs.ErrNotExist
	}
	change(p.n.files)
	p.n.fileChanges++
	return nil
}

func (p *process) create() error {
	if p.n.files == nil {
		p.n.files = map[string]string{}
	}
	return nil
}

func (p *process) removeAll() error {
	p.mayInterrupt()
	p.n.files, p.n.claim = nil, nil
	p.n.fileChanges++
	return nil
}

// has is interrupted once for each reading of the phase, which begins with wanted.
func (p *process) has(name string) bool {
	if name == wanted {
		p.mayInterrupt()
	}
	_, found := p.n.files[name]
	return found
}

func (p *process) read(name string) ([]byte, error) { return []byte(p.n.files[name]), nil }

func (p *process) write(name string, text []byte) error {
	return p.changeFiles(func(files map[string]string) { files[name] = string(text) })
}

func (p *process) rename(from, to string) error {
	p.mayInterrupt()
	text, found := p.n.files[from]
	if !found {
		return fs.ErrNotExist
	}
	delete(p.n.files, from)
	p.n.files[to] = text
	p.n.fileChanges++
	return nil
}

func (p *process) remove(name string) error {
	_ = p.changeFiles(func(files map[string]string) { // a missing directory has no such file
		delete(files, name)
		if name == claimFile {
			p.n.claim = nil
		}
	})
	return nil
}

func (p *process) loadClaim() (*claim, error) {
	p.mayInterrupt()
	if p.n.claim == nil {
		return nil, nil
	}
	c := *p.n.claim
	return &c, nil
}

func (p *process) writeClaim(c *claim) error {
	stored := *c
	return p.changeFiles(func(map[string]string) { p.n.claim = &stored })
}
