//go:build system || long

package resources

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"clusd/conformance/nodes"
	"clusd/internal/testkit/need"
)

// controlNetwork does what the suite asks of its command for a network. It disturbs the second
// interconnect, which clients do not use.
func (lab *suiteLab) controlNetwork(verb string) error {
	const interconnect = 1
	separate := func(one, other []*nodes.Node) (err error) {
		drop := func(from, to *nodes.Node) error {
			return errors.Join(to.Host.Drop(fmt.Sprint("ip saddr ", from.Host.Address(interconnect).Addr())),
				to.Host.Drop(fmt.Sprint("ip6 saddr ", from.Host.Address6(interconnect).Addr())))
		}
		for _, a := range one {
			for _, b := range other {
				err = errors.Join(err, drop(a, b), drop(b, a))
			}
		}
		return err
	}
	spareAdapter := func(verb string) error {
		return lab.spare.Host.Command("", "sh", filepath.Join(lab.dir, "adapter"), verb)
	}
	switch half := len(lab.Nodes) / 2; verb {
	case "part":
		return separate(lab.Nodes[:1], lab.Nodes[1:2])
	case "halve":
		return separate(lab.Nodes[:half], lab.Nodes[half:])
	case "add":
		return spareAdapter("add")
	case "heal":
		return errors.Join(lab.Network.Heal(), spareAdapter("remove"))
	}
	return errors.New("unknown verb " + verb)
}

// suiteDHCP is the ISC DHCP server on the first interconnect.
type suiteDHCP struct {
	leases string // the server appends each change of a lease to this file
	marked int    // its size at the verb "mark"
}

// startSuiteDHCP starts the server on the clients' host. It logs every renewal, however early.
func startSuiteDHCP(t *testing.T, lab *suiteLab) *suiteDHCP {
	t.Helper()
	need.Programs(t, "dhcpd")
	d, config := &suiteDHCP{leases: filepath.Join(lab.dir, "leases")}, filepath.Join(lab.dir, "dhcpd.conf")
	settings := fmt.Sprintf("authoritative; ping-check false; dhcp-cache-threshold 0; default-lease-time 3600;\n"+
		"subnet %s netmask 255.255.255.0 { range %s %s; }\n", nodes.Free(0, 150).Masked().Addr(), nodes.Free(0, 150).Addr(), nodes.Free(0, 200).Addr())
	server := exec.Command("dhcpd", "-f", "-q", "--no-pid", "-cf", config, "-lf", d.leases, "br0")
	server.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := errors.Join(os.WriteFile(config, []byte(settings), 0o600), os.WriteFile(d.leases, nil, 0o600), lab.Network.Do(server.Start)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = server.Process.Kill()
		_ = server.Wait() // it was killed
	})
	return d
}

// control does what the suite asks of its command for the DHCP server.
func (d *suiteDHCP) control(verb string) error {
	if verb == "mark" {
		text, err := os.ReadFile(d.leases)
		d.marked = len(text)
		return err
	}
	state := map[string]string{"renewed": "active", "released": "free"}[verb]
	return nodes.Poll(context.Background(), 10*time.Second, func() error {
		text, err := os.ReadFile(d.leases)
		if err == nil && !strings.Contains(string(text[min(d.marked, len(text)):]), "\n  binding state "+state+";") {
			err = fmt.Errorf("no lease was %s since the mark", verb)
		}
		return err
	})
}
