//go:build system || long

package resources

import (
	"errors"
	"fmt"
	"testing"

	"clusd/conformance/internal/guestlab"
	"clusd/conformance/nodes"
)

// suiteGuest is the virtual machine of the conformance suite. Its group also has the program guestTie.
type suiteGuest struct {
	*guestlab.Guest
	t       *testing.T
	lab     *guestlab.Lab
	boots   int // at the verb "mark"
	proxies []*guestlab.Proxy
}

const guestTie = "Guest Tie"

func addSuiteGuest(t *testing.T, lab *guestlab.Lab) *suiteGuest {
	t.Helper()
	g := &suiteGuest{t: t, lab: lab, Guest: lab.AddGuest(t, guestlab.GuestOptions{Name: "Guest", FilledMiB: 16})}
	lab.Create(t, nodes.Resource{Group: g.Name, Name: guestTie, Type: "Generic Application", Properties: []string{"CommandLine=/bin/sleep 999999"}})
	lab.Online(t, guestTie)
	lab.WaitOnline(t, g.Name, nil)
	return g
}

// control does what the suite asks of its command for the guest.
func (g *suiteGuest) control(verb string) (err error) {
	switch verb {
	case "mark":
		g.boots, err = g.AwaitCount()
	case "kept", "booted":
		var boots int
		if boots, err = g.AwaitCount(); err == nil && (boots == g.boots) != (verb == "kept") {
			err = fmt.Errorf("the guest has booted %d times since the mark", boots-g.boots)
		}
	case "slow":
		for _, h := range g.lab.Hypervisors {
			g.proxies = append(g.proxies, h.Intercept(g.t))
			g.proxies[len(g.proxies)-1].Limit(1)
		}
	case "fast":
		for _, p := range g.proxies {
			p.Close()
		}
		g.proxies = nil
	case "tie": // a guest with a provider cannot migrate live
		_, err = g.lab.Clusctl(g.t.Context(), g.lab.Nodes[0], "dep", "add", g.Resource, guestTie)
	case "untie":
		_, err = g.lab.Clusctl(g.t.Context(), g.lab.Nodes[0], "dep", "rm", g.Resource, guestTie)
	default:
		err = errors.New("unknown verb " + verb)
	}
	return err
}
