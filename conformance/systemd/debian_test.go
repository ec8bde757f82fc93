//go:build system || long

package systemd

import (
	"fmt"
	"testing"

	"clusd/conformance/nodes"
)

var debianServices = []service{
	{"mariadb", 3306, "/usr/sbin/mariadbd", ""},
	{"redis-server", 6379, "/usr/bin/redis-server", "PING\r\n"},
	{"apache2", 81, "/usr/sbin/apache2", httpRequest},
	{"nginx", 80, "nginx: ", httpRequest},
}

// openToClients changes the servers' configuration, but not their units.
const openToClients = `echo 'Listen 81' >/etc/apache2/ports.conf
printf 'bind 0.0.0.0\nprotected-mode no\n' >>/etc/redis/redis.conf
printf '[mysqld]\nbind-address=0.0.0.0\nskip-name-resolve\n' >/etc/mysql/mariadb.conf.d/99-test.cnf`

// slowDown gives Debian's units on one machine a setting that keeps a start or stop under way.
func slowDown(t *testing.T, m *nodes.Machine, setting string) {
	t.Helper()
	for _, s := range debianServices {
		m.WriteFile(t, "/etc/systemd/system/"+s.unit+".service.d/slow.conf", "[Service]\n"+setting+"\n")
	}
	m.Must(t, "systemctl daemon-reload")
}

// Debian's own units fail over when the network is cut during their start and during their stop.
// Their crashes reach the cluster, although three of them set Restart=.
func TestDebianUnits(t *testing.T) {
	c := start(t, 3)
	first, second, third := c.Hosts[0], c.Hosts[1], c.Hosts[2]
	c.everywhere(t, openToClients)
	slowDown(t, third, "ExecStartPost=+/bin/sleep 1000")
	slowDown(t, second, "KillSignal=SIGCONT")

	t.Log("a cut during the start")
	for _, s := range debianServices {
		c.addGroup(t, third, s.unit, "Generic Service", "ServiceName="+s.unit)
		first.Must(t, fmt.Sprintf("clusctl group owners %s node3 node2 node1; clusctl group online %[1]s", s.unit))
	}
	for _, s := range debianServices {
		c.awaitServing(t, third, s)
		third.Await(t, "systemctl is-active "+s.unit, "^activating")
	}
	c.failOver(t, third, debianServices)
	slowDown(t, third, "")

	t.Log("a cut during the stop")
	for _, s := range debianServices {
		first.Must(t, "clusctl group wait "+s.unit)
	}
	for _, s := range debianServices {
		conn, err := c.dial(second, s.port) // the web servers wait for the end of this request
		must(t, err)
		t.Cleanup(func() { conn.Close() })
		_, _ = conn.Write([]byte("GET / HTTP/1.0\r\n")) // the databases may have hung up
		first.Must(t, "clusctl group move --yes "+s.unit+" node1")
	}
	second.Await(t, "systemctl is-active mariadb redis-server apache2 nginx", `^(deactivating\n){4}$`)
	c.failOver(t, second, debianServices)

	t.Log("a crash")
	for _, s := range debianServices {
		first.Must(t, fmt.Sprintf("clusctl group wait %s; systemctl kill --kill-who=main --signal=KILL %[1]s", s.unit))
	}
	for _, s := range debianServices {
		first.Await(t, "clusctl log", s.unit+`\.service is (failed|deactivating)`)
		c.awaitServing(t, first, s)
	}
	c.awaitWell(t)
}
