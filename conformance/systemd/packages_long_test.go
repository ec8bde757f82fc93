//go:build long

package systemd

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"clusd/conformance/nodes"
	"clusd/internal/testkit/need"
)

// server is one of Debian's server packages. Its group and its resource have its ServiceName.
type server struct {
	name    string // the ServiceName
	unit    string // the real name of the unit, if that differs
	process string // the name of its main process
	ask     string // a script that succeeds if the server answers on its own machine
}

// chat returns a script that sends a request to a local port, and looks for a text in the reply.
func chat(port int, request, reply string) string {
	return fmt.Sprintf(`exec 3<>/dev/tcp/127.0.0.1/%d; printf '%s' >&3; grep -aq '%s' <&3`, port, request, reply)
}

const headRequest = `HEAD / HTTP/1.0\r\n\r\n`

// mqttConnect sends CONNECT. The first byte of CONNACK is a space.
const mqttConnect = `exec 3<>/dev/tcp/127.0.0.1/1883
printf '\x10\x0d\x00\x04MQTT\x04\x02\x00\x09\x00\x01a' >&3
test "$(head -c 1 <&3)" = ' '`

var servers = []server{
	// An alias, with a part that is disabled and a stop command that talks to the server.
	{name: "bind9", unit: "named", process: "named", ask: "host -W 1 -c CH -t TXT version.bind 127.0.0.1"},
	// A socket and a path start it.
	{name: "cups", process: "cupsd", ask: "curl -sI --unix-socket /run/cups/cups.sock http://localhost/"},
	// Its socket is disabled, and it has a stop command.
	{name: "dovecot", process: "dovecot", ask: chat(143, "", "OK")},
	// Restart=always, with a master and a worker.
	{name: "haproxy", process: "haproxy", ask: "echo show info | nc -NU /run/haproxy/admin.sock | grep -q Uptime"},
	{name: "lighttpd", process: "lighttpd", ask: chat(80, headRequest, "HTTP")},
	// A sandbox, and a wrapper that starts the server.
	{name: "memcached", process: "memcached", ask: chat(11211, `version\r\n`, "VERSION")},
	{name: "mosquitto", process: "mosquitto", ask: mqttConnect}, //nolint:misspell // the broker's name
	// Its stop takes 30 s.
	{name: "squid", process: "squid", ask: chat(3128, headRequest, "HTTP")},
	// On Debian 12 these have only an init script, from which systemd generates a unit.
	{name: "exim4", process: "exim4", ask: chat(25, "", "220")},
	{name: "slapd", process: "slapd", ask: "ldapwhoami -x -H ldap://127.0.0.1"},
	{name: "tftpd-hpa", process: "in.tftpd", ask: "curl -s tftp://127.0.0.1/missing || test $? = 68"},
}

func (s server) realName() string {
	if s.unit != "" {
		return s.unit
	}
	return s.name
}

func (s server) answers(m *nodes.Machine) bool {
	return m.Command("timeout", "3", "bash", "-ec", s.ask).Run() == nil
}

// mainProcess returns the ID of the server's oldest process on a machine, or "" if it has none.
func (s server) mainProcess(m *nodes.Machine) string {
	out, _ := m.Command("pgrep", "--oldest", "--exact", s.process).Output() // it fails if there is none
	return strings.TrimSpace(string(out))
}

// trial takes all servers through the same steps. It goes on without those that have failed.
type trial struct {
	cluster
	t       *testing.T
	working []server
}

// step does something with each server, all at once.
func (tr *trial) step(name string, do func(server) error) {
	tr.t.Helper()
	tr.t.Log(name)
	errs := make([]error, len(tr.working))
	var wg sync.WaitGroup
	for i, s := range tr.working {
		wg.Go(func() { errs[i] = do(s) })
	}
	wg.Wait()
	var working []server
	for i, s := range tr.working {
		if errs[i] == nil {
			working = append(working, s)
			continue
		}
		why, _ := tr.Hosts[0].Run("clusctl why " + s.name) // the resource may not exist
		tr.t.Errorf("%s fails at %q: %v\n%s", s.name, name, errs[i], why)
	}
	tr.working = working
}

func (tr *trial) poll(check func() error) error {
	return nodes.Poll(tr.t.Context(), nodes.Patience, check)
}

// onlyOn checks that a server answers on one machine, that it has no process on any other, and that
// the cluster says so.
func (tr *trial) onlyOn(owner *nodes.Machine, s server) error {
	if !s.answers(owner) {
		return fmt.Errorf("it does not answer on %s", owner.Name)
	}
	for _, m := range tr.Hosts {
		if m != owner && s.mainProcess(m) != "" {
			return fmt.Errorf("it runs on %s and on %s", owner.Name, m.Name)
		}
	}
	_, err := owner.Run(fmt.Sprintf("clusctl group list --owner %s | grep -E '^%s .*Online'", owner.Name, s.name))
	return err
}

// takesOver waits until a server answers on a machine. From then on it must be silent on the last.
func (tr *trial) takesOver(next, last *nodes.Machine, s server) error {
	err := tr.poll(func() error {
		if !s.answers(next) {
			return fmt.Errorf("it does not answer on %s", next.Name)
		}
		return nil
	})
	if err == nil && s.answers(last) {
		return fmt.Errorf("it answers on %s and on %s", next.Name, last.Name)
	}
	return err
}

// Debian's server packages work in a cluster with their own units. They are enabled and running on
// all nodes, as their installation leaves them.
func TestDebianPackages(t *testing.T) {
	for _, s := range servers {
		need.Programs(t, s.process)
	}
	c := start(t, 3)
	first, second, third := c.Hosts[0], c.Hosts[1], c.Hosts[2]
	tr := &trial{cluster: c, t: t, working: slices.Clone(servers)}
	// This is the only setting that differs from the default. BIND would look for the root servers.
	c.everywhere(t, `echo 'options { directory "/var/cache/bind"; recursion no; dnssec-validation no; };' >/etc/bind/named.conf.options`)
	var units []string
	for _, s := range servers {
		units = append(units, s.realName())
	}
	c.everywhere(t, "systemctl enable --quiet --now "+strings.Join(units, " "))

	tr.step("online", func(s server) error {
		_, err := first.Run(fmt.Sprintf(`clusctl group create %[1]s
clusctl resource create %[1]s --group %[1]s --type 'Generic Service' ServiceName=%[1]s
clusctl group list --owner node1 -o name | grep -qx %[1]s || clusctl group move %[1]s node1 --wait --yes
clusctl group owners %[1]s node1 node3 node2
clusctl group online %[1]s --wait`, s.name))
		if err != nil {
			return err
		}
		return tr.poll(func() error { return tr.onlyOn(first, s) })
	})
	tr.step("a restart on a standby", func(s server) error {
		before := s.mainProcess(first)
		if _, err := second.Run("systemctl restart " + s.name); err != nil {
			return err
		}
		if s.mainProcess(first) != before {
			return fmt.Errorf("the copy on %s has ended", first.Name)
		}
		return tr.onlyOn(first, s)
	})
	tr.step("a move", func(s server) error {
		if _, err := first.Run("clusctl group move --yes " + s.name + " node3"); err != nil {
			return err
		}
		if err := tr.takesOver(third, first, s); err != nil {
			return err
		}
		return tr.poll(func() error { return tr.onlyOn(third, s) })
	})
	tr.step("a crash", func(s server) error {
		crashed := s.mainProcess(third)
		if _, err := third.Run("kill -KILL " + crashed); err != nil {
			return err
		}
		return tr.poll(func() error {
			if now := s.mainProcess(third); now == "" || now == crashed {
				return errors.New("it has not started again")
			}
			return tr.onlyOn(third, s)
		})
	})
	must(t, third.CutOff())
	tr.step("a cut", func(s server) error { return tr.takesOver(second, third, s) })
	c.heal(t)
	tr.step("the node's return", func(s server) error {
		return tr.poll(func() error { return tr.onlyOn(second, s) })
	})
	t.Logf("%d of %d packages work", len(tr.working), len(servers))
	if !t.Failed() {
		c.awaitWell(t)
	}
}
