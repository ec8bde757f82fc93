// Package timing names the heartbeat settings of a cluster and computes what they mean for an
// administrator: how long a silence is borne, and how soon a dead node is replaced.
package timing

import (
	"fmt"
	"strings"
	"time"

	"clusd/clusdb/lease"
)

// Values are the cluster properties from which the lease constants derive. Delays are in
// milliseconds.
type Values struct {
	SameSubnetDelay, SameSubnetThreshold   uint32
	CrossSubnetDelay, CrossSubnetThreshold uint32
}

// Names of the profiles.
const (
	Fast     = "fast"
	Standard = "standard"
	Tolerant = "tolerant"
)

// The profiles share one delay, so work that is paced by it is equally quick in all of them.
var profiles = []struct {
	name   string
	values Values
}{
	{Fast, Values{250, 4, 1000, 4}},
	{Standard, Values{250, 19, 250, 19}},
	{Tolerant, Values{250, 88, 250, 88}},
}

// Names lists the profiles, the fastest first.
func Names() []string {
	names := make([]string, len(profiles))
	for i, p := range profiles {
		names[i] = p.name
	}
	return names
}

// Profile returns the values of the named profile.
func Profile(name string) (Values, error) {
	for _, p := range profiles {
		if p.name == name {
			return p.values, nil
		}
	}
	return Values{}, fmt.Errorf("%q is not allowed; allowed: %s", name, strings.Join(Names(), ", "))
}

// Name returns the profile that has exactly these values, or "custom".
func (v Values) Name() string {
	for _, p := range profiles {
		if p.values == v {
			return p.name
		}
	}
	return "custom"
}

// maxLease keeps the arithmetic of package lease far from overflow.
const maxLease = time.Hour

// Constants returns the lease constants. If cross is set, two nodes share no network, and the
// cross-subnet pair applies when it gives a longer lease. An error wraps lease.ErrConstants.
func (v Values) Constants(cross bool) (lease.Constants, error) {
	c, err := derive("SameSubnet", v.SameSubnetDelay, v.SameSubnetThreshold)
	if err != nil || !cross {
		return c, err
	}
	far, err := derive("CrossSubnet", v.CrossSubnetDelay, v.CrossSubnetThreshold)
	if err != nil || far.Length > c.Length {
		return far, err
	}
	return c, nil
}

func derive(pair string, delay, threshold uint32) (c lease.Constants, err error) {
	d := time.Duration(delay) * time.Millisecond
	if threshold != 0 && d > maxLease/time.Duration(threshold) {
		err = fmt.Errorf("%w: times can be compared: D <= %v", lease.ErrConstants, maxLease)
	} else {
		c, err = lease.Derive(d, int(threshold))
	}
	if err != nil {
		return c, fmt.Errorf("%[1]sDelay %[2]d ms and %[1]sThreshold %[3]d: %[4]w", pair, delay, threshold, err)
	}
	return c, nil
}

// Networks records the networks of each node.
type Networks[Node comparable] map[Node]map[string]bool

// Add records that a node has an interface in a network.
func (n Networks[Node]) Add(node Node, network string) {
	if n[node] == nil {
		n[node] = map[string]bool{}
	}
	n[node][network] = true
}

// Cross reports whether two nodes share no network.
func (n Networks[Node]) Cross() bool {
	for _, a := range n {
		for _, b := range n {
			if !overlap(a, b) {
				return true
			}
		}
	}
	return false
}

func overlap(a, b map[string]bool) bool {
	for k := range a {
		if b[k] {
			return true
		}
	}
	return false
}

// reconnectTime is allowed, after an outage, for new connections, an election and the first grant.
const reconnectTime = 300 * time.Millisecond

// Silence returns the longest outage that suspends or stops no resource, whenever it begins. The
// last renewal may be R old, and the guardian acts T_stop before the lease ends.
func Silence(c lease.Constants) time.Duration {
	return max(0, c.Length-c.Stop-c.Renew-reconnectTime).Truncate(100 * time.Millisecond)
}

// Takeover returns the time within which a dead node is declared Down, so that its groups start
// elsewhere. The worst case is a dead leader: one election, then one lease.
func Takeover(c lease.Constants) time.Duration {
	const step = 100 * time.Millisecond
	return (2*c.Election + c.Handover + c.Stretch(c.Length) + step - 1).Truncate(step)
}
