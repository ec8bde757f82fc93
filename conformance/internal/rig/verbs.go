package rig

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"clusd/conformance/nodes"
	"clusd/internal/testkit/sequence"
)

// slowWrites is the number of writes per second that a slow disk allows.
const slowWrites = 10

// Do carries out an action, on all of its nodes at once. Fail is left to the suite, which knows the
// applications.
func (c *Rig) Do(a sequence.Action) error {
	switch a.Verb { //nolint:exhaustive // the rest follows
	case sequence.Cut, sequence.Split, sequence.CutLink, sequence.Mute, sequence.Deafen, sequence.LosePackets, sequence.Heal,
		sequence.CutWitness, sequence.HealWitness:
		return c.changeNetwork(a)
	case sequence.Unplug, sequence.DeadPort, sequence.LossyPort, sequence.MTUHole, sequence.BlockUDP, sequence.RepairPort,
		sequence.BlockConnections, sequence.AllowConnections:
		return c.changePorts(a)
	case sequence.Copy, sequence.CopyWithID:
		return c.startCopy(c.Members[a.Nodes[0]-1], a.Verb == sequence.CopyWithID)
	case sequence.RemoveCopy:
		return c.removeCopy()
	}
	if a.Verb.ByAdministrator() {
		return c.administer(a)
	}
	var list []*nodes.Node
	for _, n := range a.Nodes {
		list = append(list, c.Members[n-1].Node)
	}
	return nodes.Each(list, func(n *nodes.Node) error { return c.Members[n.Index].do(a.Verb, c.stepTimeout()) })
}

// stepTimeout is how long a step waits for the cluster before the sequence goes on.
func (c *Rig) stepTimeout() time.Duration { return 2*time.Second + c.Lease() }

// do carries out a fault of one machine, or its repair.
func (m *Member) do(verb sequence.Verb, timeout time.Duration) error {
	switch verb { //nolint:exhaustive // Do handles the others
	case sequence.Kill:
		m.paused = false
		return m.Service.Kill()
	case sequence.PowerOff:
		m.paused = false
		return m.Service.PowerOff()
	case sequence.Stop:
		m.paused = false
		err := m.Service.Stop()
		m.Service.AwaitIdle(timeout)
		return err
	case sequence.Start:
		if !m.hasDatabase() {
			return nil
		}
		return m.Service.Start()
	case sequence.Reload:
		return m.reload(timeout)
	case sequence.Pause:
		m.paused = m.Service.Running()
		return m.Service.Signal(syscall.SIGSTOP)
	case sequence.Resume:
		m.paused = false
		return m.Service.Signal(syscall.SIGCONT)
	case sequence.HangGuardian:
		return m.SignalAll(nodes.Guardian, syscall.SIGSTOP)
	case sequence.ResumeGuardian:
		return m.SignalAll(nodes.Guardian, syscall.SIGCONT)
	case sequence.KillGuardian:
		return m.SignalAll(nodes.Guardian, syscall.SIGKILL)
	case sequence.HangHost:
		return m.SignalAll(nodes.ResourceHost, syscall.SIGSTOP)
	case sequence.ResumeHost:
		return m.SignalAll(nodes.ResourceHost, syscall.SIGCONT)
	case sequence.KillHost:
		return m.SignalAll(nodes.ResourceHost, syscall.SIGKILL)
	case sequence.StallDisk:
		return m.Disk.Freeze()
	case sequence.SlowDisk:
		return m.Service.Throttle(slowWrites)
	case sequence.FillDisk:
		return m.fillDisk()
	case sequence.RepairDisk:
		return m.repairDisk()
	}
	return fmt.Errorf("real nodes cannot %s", verb)
}

// SignalAll sends a signal to the processes of the machine that have an argument.
func (m *Member) SignalAll(argument string, s syscall.Signal) error {
	_, err := m.Host.Signal(argument, s)
	return err
}

// hasDatabase reports false for a node that has learned of its eviction, until it joins again.
func (m *Member) hasDatabase() bool {
	_, err := os.Stat(m.databaseDir())
	return err == nil
}

func (m *Member) databaseDir() string { return m.StateDir() + "/db" }

func (m *Member) reload(timeout time.Duration) error {
	if m.paused || !m.Service.Running() {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	_, err := m.ClusdContext(ctx, "reload")
	return refusal(err)
}

// period is a span of time. Its end is zero while it lasts.
type period struct{ from, to time.Time }

func (m *Member) isFull() bool { return len(m.full) > 0 && m.full[len(m.full)-1].to.IsZero() }

// fillDisk leaves no byte free. A stalled disk accepts no write anyway, and is repaired with this one.
func (m *Member) fillDisk() error {
	if m.isFull() || m.Disk.Frozen() {
		return nil
	}
	m.full = append(m.full, period{from: time.Now()})
	return m.Disk.Fill(0)
}

func (m *Member) repairDisk() error {
	err := errors.Join(m.Disk.Unthrottle(), m.Disk.Thaw())
	if m.isFull() {
		err = errors.Join(err, m.Disk.Empty())
		m.full[len(m.full)-1].to = time.Now()
	}
	return err
}
