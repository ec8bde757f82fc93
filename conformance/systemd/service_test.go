//go:build system || long

package systemd

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"clusd/conformance/nodes"
)

// service is a unit that answers on a TCP port. Its group and its resource have the unit's name.
type service struct {
	unit    string
	port    uint16
	process string // matches the command lines of its processes
	request string
}

const httpRequest = "GET / HTTP/1.0\r\n\r\n"

// dial connects from the clients' network.
func (c cluster) dial(m *nodes.Machine, port uint16) (conn net.Conn, err error) {
	err = c.Network.Do(func() error {
		conn, err = net.DialTimeout("tcp", netip.AddrPortFrom(m.Host.Address(0).Addr(), port).String(), time.Second)
		return err
	})
	return conn, err
}

// serves reports whether a client gets an answer from the service on a machine.
func (c cluster) serves(m *nodes.Machine, s service) bool {
	conn, err := c.dial(m, s.port)
	if err != nil {
		return false
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Second))
	_, _ = conn.Write([]byte(s.request))
	_, err = conn.Read(make([]byte, 1))
	return err == nil
}

func (c cluster) awaitServing(t *testing.T, m *nodes.Machine, s service) {
	t.Helper()
	nodes.Wait(t, func() error {
		if !c.serves(m, s) {
			return errors.New(s.unit + " does not answer on " + m.Name)
		}
		return nil
	})
}

// failOver cuts a machine off, and lets it return when the others serve. As soon as a service
// answers elsewhere, nothing of it may run or be queued on that machine.
func (c cluster) failOver(t *testing.T, lost *nodes.Machine, services []service) {
	t.Helper()
	c.cutOff(t, lost)
	waiting := slices.Clone(services)
	nodes.Wait(t, func() error {
		waiting = slices.DeleteFunc(waiting, func(s service) bool {
			moved := slices.ContainsFunc(c.Hosts, func(m *nodes.Machine) bool { return m != lost && c.serves(m, s) })
			if moved {
				c.wantGone(t, lost, s)
			}
			return moved
		})
		if len(waiting) > 0 {
			return fmt.Errorf("%s has not moved", waiting[0].unit)
		}
		return nil
	})
	c.heal(t)
	c.awaitWell(t)
	for _, s := range services {
		c.wantGone(t, lost, s)
	}
}

func (c cluster) wantGone(t *testing.T, m *nodes.Machine, s service) {
	t.Helper()
	answers := c.serves(m, s)
	left := m.Must(t, fmt.Sprintf("pgrep -af '^%s' || test $? = 1; systemctl list-jobs --no-legend %s.service | sed -n '/ start /p'", s.process, s.unit))
	if answers || left != "" {
		t.Fatalf("%s runs twice: it answers on %s: %t; processes and jobs there: %s", s.unit, m.Name, answers, left)
	}
}

func (c cluster) addUnit(tb testing.TB, name, text string) {
	tb.Helper()
	for _, m := range c.Hosts {
		m.WriteFile(tb, "/etc/systemd/system/"+name+".service", text)
	}
}

// webUnit installs a unit whose text has a %s for the command line of a small web server.
func (c cluster) webUnit(tb testing.TB, name string, port uint16, text string) service {
	tb.Helper()
	command := fmt.Sprint("/bin/busybox httpd -f -p ", port)
	c.addUnit(tb, name, fmt.Sprintf(text, command))
	return service{name, port, command, httpRequest}
}

// Units whose work is queued, or runs outside of their control group, end on a node that is cut off.
// The server ignores SIGTERM in a container, so podman alone would take 10 s to stop it.
func TestUnitsWithOutsideWork(t *testing.T) {
	c := start(t, 3)
	lost := c.Hosts[2]
	c.everywhere(t, imageScript)
	const (
		run     = "ExecStop=podman rm -f %%N\nExecStart=podman run --network host --name %%N "
		oneshot = "[Service]\nType=oneshot\nRemainAfterExit=yes\n"
		hold    = "/bin/sh -c 'while test -e /run/hold; do sleep 0.1; done'\n"
	)
	c.addUnit(t, "dependency", oneshot+"ExecStart="+hold)
	services := []service{
		c.webUnit(t, "queued", 8001, "[Unit]\nWants=dependency.service\nAfter=dependency.service\n[Service]\nExecStart=%s\n"),
		c.webUnit(t, "attached", 8002, "[Service]\n"+run+"--rm localhost/busybox %s\n"),
		c.webUnit(t, "detached", 8003, oneshot+run+"--detach localhost/busybox %s\n"),
		c.webUnit(t, "starting", 8004, oneshot+run+"--detach localhost/busybox %s\nExecStart="+hold),
	}
	lost.Must(t, "touch /run/hold")
	for _, s := range services {
		c.addGroup(t, lost, s.unit, "Generic Service", "ServiceName="+s.unit)
		lost.Must(t, "clusctl group online "+s.unit)
	}
	lost.Await(t, "systemctl list-jobs", `queued.service +start +waiting`)
	for _, s := range services[1:] {
		c.awaitServing(t, lost, s)
	}
	c.failOver(t, lost, services)
	lost.Must(t, "rm /run/hold; systemctl start dependency")
	c.wantGone(t, lost, services[0])
	if left := lost.Must(t, "podman ps --all --format '{{.Names}}'"); left != "" {
		t.Errorf("the stop commands have not removed the containers %s", left)
	}
}
