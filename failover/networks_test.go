package failover

import (
	"strings"
	"testing"
	"time"
)

const linkTimeout = 5 * time.Second

// frontNetwork returns one network with a letter for each node: u is up, s silent, d down, - has no
// interface, and ? has not reported.
func frontNetwork(states string) *Networks {
	front := Network{Name: "Front", Interfaces: map[uint32]Interface{}}
	all := &Networks{ByID: map[string]Network{"front": front}, Timeout: linkTimeout}
	for i, letter := range states {
		n := uint32(i + 1)
		if letter != '?' {
			all.Known = append(all.Known, n)
		}
		if letter != '-' {
			front.Interfaces[n] = Interface{"n" + itoa(n) + " - eth0", "eth0", map[rune]LinkState{'s': LinkSilent, 'd': LinkDown}[letter]}
		}
	}
	return all
}

// newNetworkCase runs an address and a server on node 1, unless a change says otherwise.
func newNetworkCase(t *testing.T, changes ...func(*Config)) *cloneCase {
	t.Helper()
	c := newNeedsCase(t, func(c *Config) {
		addPlain(c, "web", "ip", "server").PreferredOwners = []uint32{1, 2, 3}
		c.Networks, c.Resources["ip"].Network = frontNetwork("uuu"), "front"
		for _, change := range changes {
			change(c)
		}
	})
	c.refuses = func(r string, kind ActionKind) bool {
		return kind == ActionOnline && c.s.addressLink(r, c.s.Live.Resources[r].At.Node).state == LinkDown
	}
	c.pass(time.Minute)
	return c
}

// links sets the interfaces, lets time pass under a new leader, and checks what the nodes did.
func (c *cloneCase) links(states string, d time.Duration, want string) {
	c.t.Helper()
	c.step(Event{Kind: EventNetworks, Networks: frontNetwork(states)})
	c.s = reload(c.t, c.s)
	done, end := c.done, c.s.Now+d
	for at, ok := c.s.Next(); ok && at <= end; at, ok = c.s.Next() {
		c.pass(at - c.s.Now)
		done = append(done, c.done...)
	}
	c.s.Now, c.done = end, done
	c.want(want)
}

func (c *cloneCase) wantNothingCounted() {
	c.t.Helper()
	for r, l := range c.s.Live.Resources {
		if g := c.s.Live.Groups[l.Group]; len(l.Restarts)+len(g.Failovers) > 0 || l.Retried {
			c.t.Fatalf("%s has the restarts %v and the failovers %v", r, l.Restarts, g.Failovers)
		}
	}
}

func (c *cloneCase) wantOutage(text string) {
	c.t.Helper()
	if got := c.s.Live.Groups["web"].Outage.Text(); !strings.Contains(got, text) {
		c.t.Fatalf("the outage is %q, want %q", got, text)
	}
}

const (
	webToNode2 = "offline:server@1 offline:ip@1 online:ip@2 online:server@2"
	webToNode3 = "offline:server@1 offline:ip@1 online:ip@3 online:server@3"
)

func TestSharedOutageMovesNothing(t *testing.T) {
	c := newNetworkCase(t)
	for _, all := range []string{"ddd", "sss", "---"} {
		c.links(all[:1]+"uu", 2*time.Second, "")
		c.links(all, 2*time.Hour, "")
		if all == "sss" {
			c.wantOutage("stays, because heartbeats do not show whether another node has a working interface")
		} else {
			c.wantOutage("stays, because no other node has a working interface")
		}
		c.links(all[:1]+"uu", 9*time.Second, "")
		c.links("uuu", time.Second, "")
	}
	c.links("ddd", time.Minute, "")
	c.links("ddu", sharedOutageWait, webToNode3)
}

func TestGroupLeavesFailedInterface(t *testing.T) {
	for states, wait := range map[string]time.Duration{"ddu": linkTimeout, "-su": linkTimeout, "dds": linkTimeout, "s?u": minDampening} {
		c := newNetworkCase(t, func(c *Config) { c.Groups["web"].LockedFromMoving = true })
		c.links(states, wait-1, "")
		c.links("uuu", time.Second, "")
		c.links(states, wait, webToNode3)
		c.wantNothingCounted()
		c.links("uuu", time.Hour, "")
	}
}

func TestSettingsKeepGroupOnFailedInterface(t *testing.T) {
	for text, change := range map[string]func(*Config){
		"RestartAction":        func(c *Config) { c.Resources["ip"].RestartAction = 1 },
		"FailoverThreshold":    func(c *Config) { c.Groups["web"].FailoverThreshold = 0 },
		"maintenance":          func(c *Config) { c.Groups["web"].Maintenance = true },
		"not a possible owner": func(c *Config) { c.Resources["server"].PossibleOwners = []uint32{1} },
	} {
		c := newNetworkCase(t)
		c.edit(change)
		c.links("duu", time.Hour, "")
		c.wantOutage(text)
	}
}

func TestNoMoveToFailedInterface(t *testing.T) {
	c := newNetworkCase(t, func(c *Config) { c.Groups["web"].AutoFailback = true })
	c.links("uds", 0, "")
	for _, n := range []uint32{2, 3} {
		if code := c.request(Request{Kind: RequestMoveGroupTo, Object: "web", Node: n}); code != CodeCantHostResource {
			t.Errorf("a move to node %d returned %d", n, code)
		}
	}
	c.request(Request{Kind: RequestPauseNode, Node: 1, Drain: true})
	c.want("")
	c.request(Request{Kind: RequestResumeNode, Node: 1})
	c.links("?du", 0, "")
	c.step(Event{Kind: EventNodeDown, Node: 1, Incarnation: 1})
	c.want("online:ip@3 online:server@3")
	c.step(Event{Kind: EventNodeUp, Node: 1, Incarnation: 9})
	c.want("online:" + instanceID(1) + "@1")
	c.links("ddu", time.Minute, "")
	c.links("udu", 0, "offline:server@3 offline:ip@3 online:ip@1 online:server@1")
}

func TestStartDuringOutage(t *testing.T) {
	c := newNetworkCase(t)
	c.request(Request{Kind: RequestOfflineGroup, Object: "web"})
	c.links("ddd", 0, "")
	c.request(Request{Kind: RequestOnlineGroup, Object: "web"})
	c.links("ddd", 150*time.Minute, "online:ip@1 terminate:ip@1 online:ip@1 terminate:ip@1") // one attempt an hour
	c.links("uuu", 0, "online:ip@1 online:server@1")
	c.wantNothingCounted()
}

// A dependent of the address is no more to blame than the address itself.
func TestFailureWithoutCarrier(t *testing.T) {
	c := newNetworkCase(t)
	c.links("ddd", 0, "")
	c.request(Request{Kind: RequestFailResource, Object: "server"})
	c.links("ddd", time.Minute, "")
	c.links("uuu", 0, "online:server@1")
	c.wantNothingCounted()
}

// A firewall can silence all interfaces for months, so the usual recovery applies.
func TestFailureOnSilentNetwork(t *testing.T) {
	c := newNetworkCase(t, func(c *Config) { c.Groups["web"].FailoverThreshold, c.Resources["server"].RestartThreshold = 1, 0 })
	c.request(Request{Kind: RequestFailResource, Object: "server"})
	c.pass(linkTimeout)
	c.links("sss", 0, "")
	c.request(Request{Kind: RequestFailResource, Object: "server"})
	c.links("sss", time.Minute, "")
	c.links("uuu", 0, "online:server@2")
	c.wantNothingCounted()
	c.links("sss", time.Minute, "")
	c.request(Request{Kind: RequestFailResource, Object: "server"})
	c.want("terminate:server@2 offline:ip@2 online:ip@3 online:server@3")
}

func TestOutageForgivesNoEarlierFailure(t *testing.T) {
	c := newNetworkCase(t, func(c *Config) { c.Groups["web"].FailoverThreshold, c.Resources["server"].RestartThreshold = 1, 0 })
	for range 2 {
		c.request(Request{Kind: RequestFailResource, Object: "server"})
	}
	for _, states := range []string{"uuu", "ddd", "uuu"} {
		c.links(states, time.Minute, "")
	}
	if got := c.s.Live.Groups["web"].Failovers; len(got) != 1 {
		t.Errorf("the failovers are %v", got)
	}
}

func TestAlternativeAddressKeepsGroup(t *testing.T) {
	c := newNetworkCase(t, func(c *Config) {
		addPlain(c, "web", "other")
		c.Resources["server"].Providers = [][]string{{"ip", "other"}}
	})
	c.links("duu", time.Hour, "")
}

func TestAddressFollowsItsAdapter(t *testing.T) {
	c, renamed := newNetworkCase(t), frontNetwork("uuu")
	c.edit(func(c *Config) { c.Resources["ip"].Network, c.Networks = "", &Networks{Known: renamed.Known} })
	c.wantOutage("no node has an interface for ip")
	renamed.ByID["front"].Interfaces[1] = Interface{Adapter: "bond0"}
	c.edit(func(c *Config) { c.Resources["ip"].Network, c.Networks = "front", renamed })
	c.want("offline:server@1 offline:ip@1 online:ip@1 online:server@1")
	c.wantNothingCounted()
}

func TestCheckWaitsForSharedOutage(t *testing.T) {
	c := newNetworkCase(t, addCheck, func(c *Config) {
		c.Groups["web"].NeedsAttributes, c.Attributes = []string{"pingd>0"}, Attributes{"pingd": {1: "0", 2: "0", 3: "0"}}
	})
	c.links("ddd", time.Minute, "")
	c.attribute("pingd", 2, "1")
	c.links("dud", 9*time.Second, "")
	c.links("ssd", 5*time.Second, webToNode2) // only the check can tell these two apart
}

func followPrimary(c *Config) { c.Groups["web"].Follows = []string{"role"} }

func TestPrimaryMovesForFollowersAddress(t *testing.T) {
	c := newNetworkCase(t, followPrimary)
	c.links("udu", time.Hour, "offline:address@2 offline:server@2 offline:ip@2 offline:role@2 "+
		"online:role@3 online:address@3 online:ip@3 online:server@3")
	c.wantNothingCounted()
}

// The best instance is promoted first, so that a switchover can pass its data on.
func TestNetworkDecidesNoElection(t *testing.T) {
	c := newNetworkCase(t, followPrimary)
	c.links("uud", 0, "")
	c.down(2)
	c.wantPrimary(3)
	c.pass(time.Minute)
	c.wantPrimary(1)
}

func TestRefusedSwitchoverIsRepeatedSlowly(t *testing.T) {
	c, attempts := newNetworkCase(t, followPrimary), 0
	c.refuses = func(r string, kind ActionKind) bool {
		refused := r == "role" && kind == ActionOnline && c.s.Live.Resources[r].At.Node != 2
		attempts += costIf(refused)
		return refused
	}
	c.edit(func(c *Config) { c.Clones["db"].KeepsRecord, c.Networks = true, frontNetwork("usu") })
	for range 100 {
		c.pass(time.Second)
	}
	if c.wantPrimary(2); attempts != 2 {
		t.Errorf("%d attempts in 100 s, want 2", attempts)
	}
}
