package guest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"time"

	"clusd/internal/host/grace"
	"clusd/internal/workload/tool"
)

// A live migration leaves a paused copy on the target. Only the Online with its ticket may unpause
// that copy. Everything else kills it.

// cleanupTimeout is how long the end of a reception waits for libvirt, whose answer it does not need.
const cleanupTimeout = 2 * time.Second

// reception records that this node expects a copy, or has expected one.
type reception struct {
	Ticket string `json:"ticket"`
	// Ended means that the ticket is spent or void. The record stays to identify a late copy.
	Ended bool `json:"ended,omitempty"`
}

func (g *guest) receptionFile() string { return g.marker.File() + ".receive" }

func (g *guest) reception() *reception { return readRecord[reception](g.receptionFile()) }

// libvirtSocket returns the socket of the daemon that runs QEMU.
func libvirtSocket(ctx context.Context) (string, error) {
	var failures error
	for _, socket := range []string{"/run/libvirt/virtqemud-sock", "/run/libvirt/libvirt-sock"} {
		c, err := new(net.Dialer).DialContext(ctx, "unix", socket)
		if err == nil {
			return socket, c.Close()
		}
		failures = err
	}
	return "", fmt.Errorf("libvirt must listen in /run/libvirt to receive a guest: %w", failures)
}

func (g *guest) beginReception(ctx context.Context, ticket string) error {
	g.disableAutostart(ctx) // it fails if the domain is not defined yet
	if err := ctx.Err(); err != nil {
		return err
	}
	g.provedGone.Store(false)
	if err := g.begin(); err != nil {
		return err
	}
	return writeRecord(g.receptionFile(), reception{Ticket: ticket})
}

// holdsCopy reports whether this node has a received copy, or expects one.
func (g *guest) holdsCopy() bool {
	r := g.reception()
	if r == nil || !r.Ended {
		return r != nil
	}
	return g.status().isCopyOf(r.Ticket) && len(g.processes()) > 0
}

// endReception kills a received copy, so that it flushes nothing. The kernel's evidence is enough,
// because a copy that libvirt starts later stays paused.
func (g *guest) endReception(ctx context.Context) error {
	grace.Kill(g.processes())
	if err := g.env.Scope().Kill(ctx); err != nil { // a virsh that is about to unpause it
		return err
	}
	if err := tool.KillUntilGone(ctx, func() ([]int, error) { return g.processes(), nil }); err != nil {
		return err
	}
	brief, cancel := context.WithTimeout(ctx, grace.Period(ctx, cleanupTimeout))
	defer cancel()
	_, _ = g.virsh(brief, "destroy", g.domain) // it fails if libvirt has noticed the end
	if r := g.reception(); r != nil {
		if err := writeRecord(g.receptionFile(), reception{Ticket: r.Ticket, Ended: true}); err != nil {
			return err
		}
	}
	g.provedGone.Store(true)
	return removeFile(g.marker.File())
}

// discardLeftovers turns off a guest that must not continue: a received copy, or that of a late
// start. It reports whether another guest is running.
func (g *guest) discardLeftovers(ctx context.Context) (running bool, err error) {
	if g.holdsCopy() {
		if err = g.endReception(ctx); err != nil {
			return false, err
		}
		g.provedGone.Store(false)
	}
	if err = g.discardLateStart(ctx); err != nil {
		return false, err
	}
	running, err = g.active(ctx)
	if r := g.reception(); running && r != nil && g.status().isCopyOf(r.Ticket) { // libvirt was late
		grace.Kill(g.processes())
		_, err = g.end(ctx, true)
		return false, err
	}
	return running, err
}

// isCopyOf reports whether the domain is a paused copy that a ticket has sent.
func (s status) isCopyOf(ticket string) bool {
	return s.State == "paused" && s.Domain.Label.Ticket == ticket
}

// resumeCopy continues the copy of a ticket. The guest is paused meanwhile, so only one call of virsh
// comes before it runs.
func (g *guest) resumeCopy(ctx context.Context, ticket string) error {
	r, s := g.reception(), g.status()
	switch {
	case r == nil || r.Ended || r.Ticket != ticket:
		return fmt.Errorf("%s does not expect the guest from this migration", g.node)
	case len(g.processes()) == 0:
		return fmt.Errorf("the copy of the guest on %s has ended", g.node)
	case !s.isCopyOf(ticket):
		return fmt.Errorf("the domain on %s is not the paused copy of this migration", g.node)
	case s.Reason != "user": // libvirt sets that reason when the whole memory has arrived
		return fmt.Errorf("the copy of the guest on %s is incomplete: it is paused (%s)", g.node, s.Reason)
	}
	if err := writeRecord(g.receptionFile(), reception{Ticket: ticket, Ended: true}); err != nil {
		return err
	}
	if err := g.proceed(ctx, s.Domain.Label.Paused); err != nil {
		return err
	}
	if err := g.noteArrival(s.Domain.Label.Paused); err != nil {
		return err
	}
	if err := os.Remove(g.receptionFile()); err != nil {
		return err
	}
	g.env.Status(g.disableAutostart(ctx), 0)
	return g.setOnline()
}

// proceed unpauses a guest whose memory has been loaded, unless its administrator had paused it.
func (g *guest) proceed(ctx context.Context, paused bool) error {
	if paused {
		return nil
	}
	alive, err := retryLibvirt(ctx, func(ctx context.Context) (bool, error) {
		_, err := g.virsh(ctx, "resume", g.domain)
		if err == nil || g.status().State == "running" { // only the answer was lost
			return true, nil
		}
		if len(g.processes()) == 0 {
			return false, nil
		}
		g.env.Progress("waiting for libvirt to resume the guest")
		return false, err
	})
	switch {
	case err != nil:
		return err
	case !alive:
		return errors.New("QEMU has ended before the guest was resumed")
	}
	g.announce(ctx)
	return nil
}

// announcement is the command for QEMU's monitor, with the values that a migration uses.
const announcement = `{"execute":"announce-self","arguments":{"initial":50,"max":550,"rounds":5,"step":100}}`

// announce tells the switches where the guest is now. QEMU has done that when the memory arrived, but
// libvirt keeps a macvtap interface down until the guest runs.
func (g *guest) announce(ctx context.Context) {
	if slices.ContainsFunc(g.status().Domain.Devices.Interfaces, nic.isMacvtap) {
		_, _ = g.virsh(ctx, "qemu-monitor-command", g.domain, announcement) // the guest's first packet does it too
	}
}

// arrivalFile exists while the guest has not run since a live migration. Its disks are inactive until
// then, and QEMU before 10.0 aborts if it has to deactivate them again.
func (g *guest) arrivalFile() string { return g.marker.File() + ".paused" }

func (g *guest) arrivedPaused() bool { return tool.Exists(g.arrivalFile()) }

func (g *guest) noteArrival(paused bool) error {
	if paused {
		return os.WriteFile(g.arrivalFile(), nil, 0o600)
	}
	return removeFile(g.arrivalFile())
}
