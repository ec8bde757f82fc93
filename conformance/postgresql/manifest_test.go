//go:build long

package postgresql

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"clusd/conformance/nodes"
)

// declared is a database with all that an application needs. Its repository is left open.
const declared = `{
"clones": [{"name": "pg", "type": "PostgreSQL", "state": "online", "properties": {
  "Password": "of-postgres", "Database": "orders", "OwnerPassword": "of-orders", "WALDirectory": "/var/lib/postgresql/wal",
  "Allow": ["10.79.0.0/24"], "Parameters": ["shared_buffers=16MB", "jit=off"], "BackupRepository": %q}}],
"groups": [{"name": "pg-primary", "state": "online", "resources": [{"name": "pg-address", "type": "IP Address",
  "properties": {"Address": "10.79.0.100", "SubnetMask": "255.255.255.0"}, "dependsOn": "pg-primary"}]}]}`

// A manifest creates a database with TLS and backups, and the HTTP API changes and restores it.
func TestManifestAndHTTP(t *testing.T) {
	c := form(t, options{config: nodes.HTTPConfig})
	call, path, repository := c.Members[1].CallHTTP, " /postgresql/"+name, c.memory+"/backups"
	fails := func(err error, text string) {
		t.Helper()
		if t.Log(err); err == nil || !strings.Contains(err.Error(), text) {
			t.Fatalf("want a failure with %q", text)
		}
	}
	c.check(os.Chmod(c.memory, 0o755), nodes.Command("", "install", "-d", "-o", "postgres", repository))
	fails(call("POST /apply", fmt.Sprintf(declared, "/var/log/postgresql"), ""), "cannot be used on NODE1") // each node has its own
	manifest := fmt.Sprintf(declared, repository)
	c.check(call("POST /apply?wait=90", manifest, ""))
	c.check(call("POST /apply?dryRun=true", manifest, `"steps":[]`))
	if out, err := c.Output(patience(), c.must("export", role), "apply", "-f", "-", "--dry-run", "-o", "json"); !strings.Contains(out, `"steps": []`) {
		t.Fatalf("the export differs from the cluster: %s %v", out, err)
	}

	c.check(call("GET"+path+"/certificate", "", "BEGIN CERTIFICATE"))
	c.check(os.WriteFile(c.memory+"/root.crt", []byte(c.must("postgres", "certificate", name)), 0o644))
	asOwner := func(target, sql, want string) error {
		out, err := c.shell(c.Members[0], fmt.Sprintf(`PGPASSWORD=of-orders %s/psql -qAt 'user=orders %s' -c '%s'`, debianPrograms, target, sql))
		if err == nil && strings.TrimSpace(out) != want {
			err = fmt.Errorf("%s yields %q, want %q", sql, out, want)
		}
		return err
	}
	verified := "host=" + floating + " sslmode=verify-full sslrootcert=" + c.memory + "/root.crt"
	c.check(asOwner(verified, "CREATE TABLE t AS SELECT generate_series(1, 100)", ""))

	settings := "PATCH" + path + "/settings?wait=60"
	fails(call(settings, `{"set":["shared_preload_libraries=auto_explain,absent"]}`, ""), "absent")
	fails(call("POST"+path+"/restart", "", ""), "absent")
	c.check(call(settings, `{"reset":["shared_preload_libraries"],"set":["work_mem=7MB"],"addRules":["hostnossl all orders all reject"]}`, ""))
	c.await(func() error { return asOwner(verified, "SHOW work_mem; SHOW jit", "7MB\noff") })
	fails(asOwner("sslmode=disable host="+floating, "SELECT 1", "1"), "rejects connection")

	c.check(call("POST"+path+"/backups?wait=90", "", `"done"`), call("GET"+path+"/backups", "", `"kind":"full"`))
	c.check(asOwner(verified, "INSERT INTO t SELECT generate_series(1, 23)", "")) // the restore must archive these first
	c.check(call("POST /postgresql", `{"name":"copy","address":"10.79.0.101/24","port":5433,"nodes":["NODE1"],"restore":{"from":"pg"}}`, ""))
	c.await(func() error {
		return asOwner("host=10.79.0.101 port=5433 connect_timeout=2", "SELECT count(*) FROM t", "123")
	})

	c.check(c.Members[2].Service.PowerOff())
	c.await(func() error { return call("GET /nodes/NODE3", "", `"state":"Down"`) })
	fails(call("PATCH"+path+"/backups", "{}", ""), "NODE3 is down")
	c.check(call("PATCH"+path+"/backups?force=true", "{}", ""))
	c.check(call("POST"+path+"/backups/off", "", ""), call("GET"+path+"/backups", "", `{"backups":[]}`))
}

// Neither a node of the first release nor an instance that a reload has left running gets a property
// that it would ignore. The advised restarts cure that.
func TestNewPropertyAfterReloads(t *testing.T) {
	c := startFirstRelease(t)
	offerTLS := func() error { return c.ask("--host", c.Members[0].Endpoint(), "clone", "set", name, "TLS=offered") }
	refused := func(text string) {
		t.Helper()
		c.await(func() error { // the version of the cluster rises a moment after the last reload
			err := offerTLS()
			if err == nil {
				t.Fatal("the property was accepted")
			}
			if strings.Contains(err.Error(), text) {
				return nil
			}
			return err
		})
	}
	for i, m := range c.Members {
		if i > 0 {
			refused("upgrade all nodes first")
		}
		c.upgrade(m, func() {
			_, err := m.Clusd("", "reload")
			c.check(err)
		})
	}
	_, standbys := c.roles()
	c.passRole(standbys[0]) // a role of this release promotes an instance of the first
	for range 2 {
		refused("still runs an earlier release")
		c.must("postgres", "restart", name, "--yes")
	}
	c.check(offerTLS())
	c.await(func() error { return c.expect(floating, "current_setting('ssl')", "on") })
	c.verify()
}
