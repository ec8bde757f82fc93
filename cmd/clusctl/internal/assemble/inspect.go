package assemble

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"time"

	"clusd/internal/api/report"
)

// Machine is a target with what was found on it.
type Machine struct {
	Target Target
	Facts  report.Machine

	// The name and the address of the node. Create and Add choose the address.
	Name    string
	Address netip.Addr

	version string
	dialed  netip.Addr    // the address at which ssh reached it
	clock   time.Duration // ahead of ours
	fault   *fault        // why the facts are unknown
}

// parallelLogons stays below the ten at which sshd drops logons, which matters on a jump host.
const parallelLogons = 8

// Inspect reads the state of the machines, and changes nothing.
func Inspect(ctx context.Context, targets []Target) []*Machine {
	turns := make(chan struct{}, parallelLogons)
	machines := make([]*Machine, len(targets))
	var wg sync.WaitGroup
	for i, t := range targets {
		m := &Machine{Target: t}
		machines[i] = m
		wg.Go(func() {
			turns <- struct{}{}
			m.fault = m.inspect(ctx)
			<-turns
		})
	}
	wg.Wait()
	return machines
}

func (m *Machine) inspect(ctx context.Context) *fault {
	const script = `command -v clusd >/dev/null || exit 127; v=$(clusd version) || exit 1; ` +
		`u=unit; systemctl cat clusd >/dev/null 2>&1 || u=; echo "$v|$u|$SSH_CONNECTION"`
	const install = "install the package of clusd there"
	line, err := m.Target.script(ctx, "", script)
	fields := strings.Split(line, "|")
	switch code := exitCode(err); {
	case code == exitMissing:
		return m.faultf(checkProgram, install, "clusd is not installed")
	case err != nil && (code == exitSSH || code == 0):
		return m.faultf(checkAccess, fmt.Sprintf("make sure that `ssh %s` logs on without a question", m.Target), "cannot be reached: %v", err)
	case err != nil:
		return m.faultf(checkProgram, install, "clusd does not run: %v", err)
	case len(fields) != 3:
		return m.faultf(checkAccess, "give the account a shell", "answers %q instead of running a command", line)
	case fields[1] == "":
		return m.faultf(checkProgram, install, "systemd has no service clusd")
	}
	m.version, _, _ = strings.Cut(fields[0], ",")
	if ends := strings.Fields(fields[2]); len(ends) == 4 && !m.Target.local() {
		m.dialed, _ = netip.ParseAddr(ends[2]) // it is only a hint
	}
	if _, err = m.Target.asRoot(ctx, "", "clusd", "version"); err != nil {
		return m.faultf(checkAccess, "log on as root (root@HOST), or allow the account sudo without a password", "cannot run clusd as root: %v", err)
	}
	const exitUsage = 2
	switch err = m.describe(ctx); {
	case exitCode(err) == exitUsage:
		return m.faultf(checkProgram, "install the version of clusd that matches this clusctl", "has %s, which is too old", m.version)
	case err != nil:
		return m.faultf(checkMembership, "correct that on the machine", "%v", err)
	}
	m.Name = cmp.Or(m.Facts.Name, strings.ToUpper(firstLabel(m.Facts.Hostname)))
	return nil
}

// describe reads the facts.
func (m *Machine) describe(ctx context.Context) error {
	line, err := m.Target.asRoot(ctx, "", "clusd", "describe")
	if err != nil {
		return err
	}
	var facts report.Machine
	if err = json.Unmarshal([]byte(line), &facts); err != nil {
		return fmt.Errorf("decode the answer of clusd describe: %w", err)
	}
	m.Facts, m.clock = facts, time.Until(facts.Time)
	return nil
}

func (m *Machine) member() bool { return m.Facts.ClusterID != "" }

// FindMember returns the first of the targets that is an active node. Unless cluster is empty, the
// node must belong to the cluster of that name.
func FindMember(ctx context.Context, cluster string, targets []Target) (*Machine, error) {
	var reasons []string
	for _, t := range targets {
		switch m := Inspect(ctx, []Target{t})[0]; {
		case m.fault != nil:
			reasons = append(reasons, m.fault.Message)
		case !m.Facts.Active:
			reasons = append(reasons, t.String()+": is not an active node")
		case cluster != "" && !strings.EqualFold(cluster, m.Facts.Cluster):
			reasons = append(reasons, t.String()+": is a node of cluster "+m.Facts.Cluster)
		default:
			return m, nil
		}
	}
	return nil, fmt.Errorf("no node of the cluster can create a token: name one that ssh reaches with --via\n%s", strings.Join(reasons, "\n"))
}
