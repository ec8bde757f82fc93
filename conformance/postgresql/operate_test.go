//go:build long

package postgresql

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"clusd/internal/api/clones"
	"clusd/internal/api/postgres"
)

// This file tests what an administrator does with a database.

// A node that cannot run the database is named before anything changes.
func TestRefusals(t *testing.T) {
	c := form(t, options{})
	odd := c.Members[1]
	for _, m := range c.Members {
		if m != odd {
			c.run(m, "ln -s "+debianPrograms+" /run/bin")
		}
	}
	programs := []string{postgres.PropBinDirectory + "=/run/bin"}
	c.wantRefusal(programs, odd.Name, "/run/bin")

	c.run(odd, `mkdir /run/bin; for program in $(ls `+debianPrograms+`); do
	printf '#!/bin/sh\necho "%s (PostgreSQL) 16.1"\n' $program >/run/bin/$program; chmod 755 /run/bin/$program
done`)
	c.wantRefusal(programs, odd.Name, "15", "16")

	var listener net.Listener
	c.check(odd.Host.Do(func() (err error) {
		listener, err = net.Listen("tcp4", odd.Address()+":5432")
		return err
	}))
	defer listener.Close()
	c.wantRefusal(nil, odd.Name, "5432")
}

// A database that Debian's tools have made keeps its rows, its password and its settings.
func TestAdopt(t *testing.T) {
	t.Setenv("PROGRAMS", "")
	c := form(t, options{})
	first := c.Members[0]
	c.password = "as-it-was"
	c.run(first, `pg_createcluster 15 main --port 5432 --locale C --pgoption work_mem=7MB -- --no-sync
echo 'host all postgres 10.79.0.0/24 scram-sha-256' >>/etc/postgresql/15/main/pg_hba.conf
pg_ctlcluster 15 main start
runuser -u postgres -- psql -c "ALTER ROLE postgres PASSWORD '`+c.password+`'" -c 'CREATE TABLE old AS SELECT generate_series(1, 1000) AS n'`)
	adopt := []string{"--adopt", first.Name + ":/var/lib/postgresql/15/main", "--yes"}
	c.wantRefusal(adopt, first.Name) // its server runs
	c.run(first, "pg_ctlcluster 15 main stop")
	if line := c.create(adopt...); strings.Contains(line, "PGPASSWORD") {
		t.Errorf("an adopted database has a new password: %s", line)
	}
	c.serve()
	c.must("clone", "switchover", name, c.Members[1].Name, "--yes", "--wait")
	c.verify()
	c.everywhere("SELECT count(*) FROM old", "1000")
	c.everywhere("SELECT count(*) FROM pg_hba_file_rules WHERE address = '10.79.0.0'", "1") // clusd has added none
	c.everywhere("current_setting('work_mem')", "7MB")
	c.check(c.expect(first.Address(), "current_setting('data_directory')", "/var/lib/postgresql/15/main"))

	// The adopted directory is rewound like any other.
	c.must("clone", "switchover", name, first.Name, "--yes", "--wait")
	c.verify()
	c.check(first.Service.PowerOff())
	c.commit()
	c.check(first.Service.Start())
	c.verify()
}

func TestManifest(t *testing.T) {
	t.Setenv("PROGRAMS", "")
	c := form(t, options{})
	c.password = "it's a secret"
	file := filepath.Join(t.TempDir(), "password")
	c.check(os.WriteFile(file, []byte(c.password), 0o600))
	manifest := fmt.Sprintf(`clones:
- name: %[1]s
  type: PostgreSQL
  state: online
  properties:
    Allow: [10.79.0.0/24]
    Parameters: [shared_buffers=16MB]
    Password: {secretFile: %[2]q}
groups:
- name: %[1]s-primary
  resources:
  - name: %[1]s-address
    type: IP Address
    properties: {Address: %[3]s, SubnetMask: 255.255.255.0}
    dependsOn: %[1]s-primary
`, name, file, floating)
	c.check(c.Run(patience(), manifest, "apply", "--yes", "-f", "-"))
	c.await(func() error { return c.query(floating, createTable) })
	c.serve()
	c.everywhere("current_setting('shared_buffers')", "16MB")
	unchanged := c.undisturbed(c.Members...)
	c.check(c.Run(patience(), manifest, "apply", "--yes", "-f", "-"))
	c.verify()
	unchanged()
}

// Parameters reach all instances. One that needs a restart waits until an administrator asks for
// it.
func TestParameters(t *testing.T) {
	c := start(t, options{})
	unchanged := c.undisturbed(c.Members...)
	c.must("clone", "set", name, parameters("work_mem=9MB", "max_connections=80"))
	c.everywhere("current_setting('work_mem')", "9MB")
	for _, m := range c.Members {
		c.awaitInstance(m, func(i clones.Instance) bool { return i.Database.PendingRestart })
	}
	unchanged()

	c.must("postgres", "restart", name, "--yes")
	c.everywhere("current_setting('max_connections')", "80")
	for _, m := range c.Members {
		c.awaitInstance(m, func(i clones.Instance) bool { return i.Database.State != "" && !i.Database.PendingRestart })
	}
	c.verify()
}

func TestStrictDurability(t *testing.T) {
	c := start(t, options{nodes: 2}, "--durability", postgres.Strict)
	primary, standbys := c.roles()
	c.check(standbys[0].Service.PowerOff())
	lost := time.Now()
	c.awaitInstance(primary, func(i clones.Instance) bool { return i.Database.Alone && i.Database.Strict })
	c.awaitProblem()
	time.Sleep(calm)
	if rows := c.acknowledged.Since(lost); len(rows) > 0 {
		t.Fatalf("%d commits were acknowledged without a standby", len(rows))
	}
	c.check(c.expect(floating, "SELECT count(*) > 0 FROM numbers", "true"), standbys[0].Service.Start())
	c.verify()
}

// When no node has a lease, the servers are suspended. They go on when the network is back.
func TestLostLease(t *testing.T) {
	c := start(t, options{})
	primary, standbys := c.roles()
	unchanged := c.undisturbed(primary)
	network := c.Cluster.Network
	c.check(network.SetLoss(func(_, _ int) int { return 100 }))
	for _, m := range c.Members {
		c.await(func() error {
			if c.query(m.Address(), "SELECT 1") == nil {
				return fmt.Errorf("the server on %s answers without a lease", m.Name)
			}
			return nil
		})
	}
	// The primary's node belongs to the first majority, which would otherwise replace it.
	last := standbys[1].Index
	c.check(network.SetLoss(func(from, to int) int {
		if from == last || to == last {
			return 100
		}
		return 0
	}))
	c.await(func() error { return c.query(primary.Address(), "SELECT 1") })
	c.check(network.Heal())
	c.verify()
	unchanged()
}

// `clusd reload` interrupts no server.
func TestReload(t *testing.T) {
	c := start(t, options{})
	unchanged := c.undisturbed(c.Members...)
	for _, m := range c.Members {
		_, err := m.Clusd("", "reload")
		c.check(err)
		c.verify()
	}
	unchanged()

	_, standbys := c.roles()
	c.must("clone", "switchover", name, standbys[0].Name, "--yes", "--wait")
	c.verify()
}
