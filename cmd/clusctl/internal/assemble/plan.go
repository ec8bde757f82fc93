package assemble

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"clusd/internal/api/report"
	"clusd/internal/frontend/ops"
)

// configFile is the configuration that the service reads.
const configFile = "/etc/clusd/clusd.yaml"

// ConsolePort is the usual port of the console.
const ConsolePort = 3347

// startTimeout is how long a node may take to become active.
const startTimeout = 2 * time.Minute

// votesTimeout is how long the votes may take to follow the start of a node.
const votesTimeout = 10 * time.Second

// Cluster describes the cluster to create.
type Cluster struct {
	Name        string
	Address     netip.Prefix // may be invalid; a single address gets the length of its network
	Timing      string
	ConsolePort uint16 // 0: off
	Account     string
}

// Step is one change on one machine.
type Step struct {
	Description string
	do          func(ctx context.Context) error
}

// Plan holds the steps that are missing.
type Plan struct {
	Steps    []Step
	Machines []*Machine
	Warnings []string
	Existed  bool   // an earlier run has formed the cluster
	Password string // of the account; the caller sets it before Run

	PendingVotes string // after Run: the changes of votes that did not come in time
}

func (p *Plan) add(do func(ctx context.Context) error, format string, args ...any) {
	p.Steps = append(p.Steps, Step{fmt.Sprintf(format, args...), do})
}

// Create plans a cluster of the machines. The error lists all faults.
func Create(ctx context.Context, c Cluster, machines []*Machine) (*Plan, error) {
	s := &survey{cluster: c.Name, address: c.Address, console: c.ConsolePort}
	if s.run(ctx, machines); s.err() != nil {
		return nil, s.err()
	}
	p := &Plan{Machines: machines, Existed: s.anchor != nil, Warnings: describe(s.warnings)}
	anchor := s.anchor
	if anchor == nil {
		anchor, c.Address = machines[0], s.address
		p.form(anchor, c)
	}
	p.startMembers(s, anchor)
	p.add(func(ctx context.Context) error {
		if !strings.EqualFold(anchor.Facts.Cluster, c.Name) {
			return fmt.Errorf("it is a member of another cluster, %s", anchor.Facts.Cluster)
		}
		if _, err := anchor.Target.asRoot(ctx, "", "rm", "-f", configFile+report.FormingSuffix); err != nil {
			return err
		}
		_, err := anchor.whenReady(ctx, p.Password+"\n", "clusd", "user", "add", "--cluster", "--", c.Account)
		return err
	}, "add the account %s on %s, unless it exists", c.Account, anchor.Name)
	p.joinOthers(s, anchor, c.ConsolePort)
	return p, nil
}

// Add plans to add the machines to the cluster of an active member. The error lists all faults.
func Add(ctx context.Context, member *Machine, machines []*Machine) (*Plan, error) {
	s := &survey{cluster: member.Facts.Cluster, anchor: member, console: member.Facts.ConsolePort}
	// An evicted node renames its database once it has learned of the eviction and has stopped.
	const retireTimeout = 30 * time.Second
	_ = repeat(ctx, retireTimeout, func() (again bool, _ error) { // run reports those that remain
		for _, m := range machines {
			if s.evicted(m) {
				again = m.describe(ctx) != nil || s.evicted(m) || again
			}
		}
		return again && ctx.Err() == nil, nil
	})
	if s.run(ctx, machines); s.err() != nil {
		return nil, s.err()
	}
	p := &Plan{Machines: machines, Existed: true, Warnings: describe(s.warnings)}
	p.startMembers(s, member)
	p.joinOthers(s, member, member.Facts.ConsolePort)
	return p, nil
}

func (p *Plan) form(m *Machine, c Cluster) {
	args := []string{"clusd", "form", "--name=" + c.Name, "--timing=" + c.Timing}
	at := ""
	if c.Address.IsValid() {
		args, at = append(args, "--ip="+c.Address.String()), " at "+c.Address.String()
	}
	p.configure(m, c.ConsolePort)
	p.add(func(ctx context.Context) error {
		err := m.Target.writeFile(ctx, configFile+report.FormingSuffix, c.Name+"\n")
		if err == nil {
			_, err = m.Target.asRoot(ctx, "", args...)
		}
		return err
	}, "form cluster %s%s on %s", strings.ToUpper(c.Name), at, m.Name)
}

// configure writes the configuration of a machine that has none.
func (p *Plan) configure(m *Machine, console uint16) {
	if m.Facts.Name != "" {
		return
	}
	text := fmt.Sprintf("node:\n  name: %q\n  address: %q\n", m.Name, m.Address)
	if console != 0 {
		text += fmt.Sprintf("http:\n  port: %d\n", console)
	}
	p.add(func(ctx context.Context) error { return m.Target.writeFile(ctx, configFile, text) },
		"write %s on %s, with the address %s", configFile, m.Name, m.Address)
}

// startMembers starts all members that are not active before it waits for one, because they may
// need each other's votes.
func (p *Plan) startMembers(s *survey, anchor *Machine) {
	var idle []*Machine
	for _, m := range s.machines {
		if (m.member() || m == anchor) && !m.Facts.Active {
			idle = append(idle, m)
		}
	}
	p.start(idle...)
}

func (p *Plan) start(machines ...*Machine) {
	for _, m := range machines {
		p.add(func(ctx context.Context) error {
			// The unit's start has no time limit, so await does the waiting.
			_, err := m.Target.asRoot(ctx, "", "systemctl", "enable", "--now", "--no-block", "clusd")
			return err
		}, "enable and start clusd on %s", m.Name)
	}
	for _, m := range machines {
		p.add(func(ctx context.Context) error {
			if err := m.await(ctx); err != nil {
				return err
			}
			return p.awaitVotes(ctx, m)
		}, "wait until %s is active", m.Name)
	}
}

func (p *Plan) joinOthers(s *survey, anchor *Machine, console uint16) {
	for _, m := range s.machines {
		if m.member() || m == anchor {
			continue
		}
		p.configure(m, console)
		replace := s.lostJoin(m)
		p.add(func(ctx context.Context) error {
			token, err := anchor.whenReady(ctx, "", "clusd", "token", "create", "--life=10m")
			if err != nil {
				return fmt.Errorf("create a token on %s: %w", anchor.Name, err)
			}
			peer := netip.AddrPortFrom(anchor.Facts.Address, anchor.Facts.PeerPort)
			_, err = m.Target.asRoot(ctx, token+"\n", "clusd", "join", fmt.Sprint("--replace=", replace), "--", peer.String())
			return err
		}, "join %s through %s", m.Name, anchor.Name)
		p.start(m)
	}
}

var errInactive = errors.New("the node is not active: read journalctl -u clusd there, and open ports 3343 and 3344 between the nodes")

// await waits until the node is active. Its facts are current afterwards.
func (m *Machine) await(ctx context.Context) error {
	return repeat(ctx, startTimeout, func() (bool, error) {
		if err := m.describe(ctx); err != nil || m.Facts.Active {
			return false, err
		}
		return true, errInactive
	})
}

// awaitVotes waits until an active node reports that the votes have settled.
func (p *Plan) awaitVotes(ctx context.Context, m *Machine) error {
	p.PendingVotes = m.Facts.PendingVotes
	if p.PendingVotes == "" {
		return nil
	}
	return repeat(ctx, votesTimeout, func() (bool, error) {
		err := m.describe(ctx)
		if m.Facts.Active { // it tells nothing while it has no lease
			p.PendingVotes = m.Facts.PendingVotes
		}
		return err == nil && p.PendingVotes != "", err
	})
}

// whenReady runs a command of clusd, and repeats it while the cluster is between two leaders.
func (m *Machine) whenReady(ctx context.Context, input string, argv ...string) (out string, err error) {
	const limit = 30 * time.Second
	err = repeat(ctx, limit, func() (bool, error) {
		var failed error
		out, failed = m.Target.asRoot(ctx, input, argv...)
		return exitCode(failed) == exitNotReady, failed
	})
	return out, err
}

// repeat calls try until it wants no repetition or the time is over, and returns its last error.
func repeat(ctx context.Context, limit time.Duration, try func() (again bool, err error)) error {
	const pause = 250 * time.Millisecond
	for deadline := time.Now().Add(limit); ; ops.Sleep(ctx, pause) {
		if again, err := try(); !again || time.Now().After(deadline) {
			return err
		}
	}
}

// Run takes the steps in order, and calls begin before each.
func (p *Plan) Run(ctx context.Context, begin func(description string)) error {
	for _, s := range p.Steps {
		begin(s.Description)
		if err := s.do(ctx); err != nil {
			return fmt.Errorf("%s: %w\nthe steps before it are done: correct the cause, and run the same command again", s.Description, err)
		}
	}
	return nil
}
