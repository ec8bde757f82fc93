//go:build long

package postgresql

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"clusd/internal/api/clones"
	"clusd/internal/api/postgres"
	"clusd/internal/testkit/need"
)

// startAfresh restarts all instances, which forget all that is not in their data directories.
func (c *cluster) startAfresh() {
	c.tb.Helper()
	c.must("clone", "offline", name, "--yes", "--wait")
	c.must("clone", "online", name)
	c.commit()
	c.await(c.checkReports)
}

// A parameter that would prevent a start or all logons is reported, and its earlier value stays.
func TestBadParameters(t *testing.T) {
	good := []string{"shared_preload_libraries=pg_stat_statements", "session_preload_libraries=auto_explain"}
	c := start(t, options{nodes: 2}, parameters(good...))
	primary, standbys := c.roles()
	c.mark(standbys[0])
	bad := [][]string{ // a part of the reason, and the parameters
		{"shared memory", "shared_buffers=8000GB"},
		{"absent.crt", "ssl=on", "ssl_cert_file=absent.crt"},
		{"absent_shared", "shared_preload_libraries=absent_shared"},
		{"absent_session", "session_preload_libraries=absent_session"},
		{"absent_local", "local_preload_libraries=absent_local"},
		{"cannot write", "logging_collector=on", "log_directory=/absent/log"},
		{"must be less than", "superuser_reserved_connections=60"},
		{"invalid value", "temp_buffers=many"},
	}
	all := []string{"work_mem=7MB"}
	for _, b := range bad {
		c.must("clone", "set", name, parameters(slices.Concat(good, b[1:])...))
		c.awaitRemark(primary, postgres.SettingRefused, b[0])
		all = append(all, b[1:]...)
	}
	c.must("clone", "set", name, parameters(all...))
	c.everywhere("current_setting('work_mem')", "7MB")
	if err := c.Run(patience(), "", "postgres", "restart", name, "--yes"); err == nil || !strings.Contains(err.Error(), "is not applied") {
		t.Errorf("a restart with refused settings: %v", err)
	}
	c.startAfresh()
	c.everywhere("SELECT string_agg(current_setting(n), ' ') FROM "+
		"unnest('{work_mem,shared_buffers,ssl,shared_preload_libraries,session_preload_libraries}'::text[]) n",
		"7MB 16MB on pg_stat_statements auto_explain")
	c.awaitRemark(primary, postgres.SettingRefused, "is not applied")
	c.must("clone", "set", name, parameters(good...))
	c.verify()
	c.wantMarked(standbys[0], "")
}

// No trial shows that a setting conflicts with the data. The start that fails takes it back.
func TestRollbackAfterFailedStart(t *testing.T) {
	c := start(t, options{nodes: 2}, parameters("wal_level=logical"))
	primary, _ := c.roles()
	c.mark(primary)
	c.check(c.query(floating, "SELECT pg_create_logical_replication_slot('reader', 'pgoutput')"))
	c.must("clone", "set", name, parameters("wal_level=replica"))
	c.awaitInstance(primary, func(i clones.Instance) bool { return i.Database.PendingRestart })
	c.startAfresh()
	c.awaitRemark(primary, postgres.SettingRefused, "wal_level is not applied", "reader")
	c.wantMarked(primary, "")
}

// What an administrator does to the files of one node blocks neither reloads nor starts.
func TestBadFiles(t *testing.T) {
	c := start(t, options{nodes: 2})
	primary, _ := c.roles()
	edit := func(script string) { c.run(primary, "cd "+postgres.DefaultDirectory(name)+"\n"+script) }
	alter := func(sql string) { c.check(c.query(primary.Address(), "ALTER SYSTEM "+sql)) }

	alter("SET shared_buffers = '20MB'")
	c.awaitRemark(primary, postgres.SettingsDiffer, "shared_buffers")
	c.awaitRemark(primary, postgres.SettingIgnored, "shared_buffers")
	edit(`runuser -u postgres -- psql -c "ALTER SYSTEM SET session_preload_libraries = absent" -c "SELECT pg_reload_conf()"`)
	c.awaitRemark(primary, postgres.SettingRefused, "session_preload_libraries")
	c.everywhere("current_setting('session_preload_libraries')", "")
	alter("SET shared_buffers = '8000GB'")
	alter("SET max_wal_senders = 0")
	c.awaitRemark(primary, postgres.SettingRefused, "shared memory", "max_wal_senders")

	edit(`umask 022; mkdir conf.d; printf 'temp_buffers = 9MB\r\nwork_men = 1\r\n' >conf.d/a.conf; echo "include_dir 'conf.d'" >>postgresql.conf`)
	c.awaitRemark(primary, postgres.SettingRefused, "work_men")
	edit("echo 'not a setting' | tee -a postgresql.conf >>postgresql.auto.conf; chmod 775 .")
	c.must("clone", "set", name, parameters("work_mem=7MB"))
	c.everywhere("current_setting('work_mem')", "7MB")
	c.startAfresh()
	c.check(c.expect(primary.Address(), "current_setting('shared_buffers') || current_setting('temp_buffers')", "20MB9MB"))
	c.awaitRemark(primary, postgres.SettingRefused, "postgresql.conf has a syntax error")

	alter("RESET ALL")
	edit("sed -i '/not a setting/d' postgresql.conf; rm conf.d/a.conf; echo 'host nonsense' >>pg_hba.conf")
	c.awaitRemark(primary, postgres.SettingRefused, "pg_hba.conf is broken", "line ")
	edit("sed -i /nonsense/d pg_hba.conf")
	c.awaitRemark(primary, postgres.SettingRefused)
	c.must("postgres", "restart", name, "--yes")
	c.verify()
}

// An administrator's certificate has precedence, and its loss stops neither a server nor its start.
func TestOwnCertificate(t *testing.T) {
	need.Programs(t, "openssl")
	own := []string{"ssl_cert_file=/etc/postgresql/own.crt", "ssl_key_file=/etc/postgresql/own.key"}
	c := form(t, options{nodes: 2})
	for _, m := range c.Members {
		c.run(m, "cd /etc/postgresql; runuser -u postgres -- openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 "+
			"-subj /CN=localhost -out own.crt -keyout own.key")
	}
	c.create(parameters(own...))
	c.serve()
	primary, _ := c.roles()
	c.run(primary, "rm /etc/postgresql/own.key")
	c.must("clone", "set", name, parameters(append(own, "autovacuum=on")...))
	c.awaitRemark(primary, postgres.SettingRefused, "next start", "own.key")
	c.everywhere("current_setting('autovacuum')", "on")
	c.run(primary, "psql -c '' 'host=localhost user=postgres sslmode=verify-full sslrootcert=/etc/postgresql/own.crt password="+c.password+"'")
	c.startAfresh()
	c.awaitRemark(primary, postgres.SettingRefused, "is not applied", "own.key")
}

// The certificate, the rules and the application's database hold on whichever node is the primary.
func TestAccess(t *testing.T) {
	c := start(t, options{nodes: 2}, `Database=Shop "ü"; --`, "Owner=app", "TLSNames=db.example.com")
	primary, standbys := c.roles()
	next := standbys[0]
	c.check(c.expect(floating, "SELECT datdba::regrole FROM pg_database WHERE datname LIKE 'Shop%'", "app"),
		c.Run(patience(), "sesame\n", "clone", "secret", "set", name, postgres.PropOwnerPassword),
		os.WriteFile(c.own(next, "/etc/postgresql/root.crt"), []byte(c.must("postgres", "certificate", name)), 0o644))
	logOn := func(options, want string) {
		t.Helper()
		c.await(func() error {
			out, err := c.shell(next, `PGDATABASE='Shop "ü"; --' psql -Atc "SELECT 'admitted'" 'user=app password=sesame connect_timeout=2 `+
				"sslmode=verify-full sslrootcert=/etc/postgresql/root.crt host="+floating+" "+options+"' 2>&1 || true")
			if !strings.Contains(out, want) {
				return errors.Join(err, fmt.Errorf("psql with %q prints %q, want %q", options, out, want))
			}
			return nil
		})
	}
	for _, options := range []string{"", "sslmode=disable", "host=" + next.Address(), "host=db.example.com hostaddr=" + floating} {
		logOn(options, "admitted")
	}
	logOn("host=other.example.com hostaddr="+floating, "does not match")
	encrypted := func(want string) {
		t.Helper()
		c.await(func() error {
			_, err := c.shell(primary, `[ "$(runuser -u postgres -- psql -Atc "SELECT ssl FROM pg_stat_ssl JOIN pg_stat_replication USING (pid)
				WHERE sync_state = 'quorum'")" = `+want+" ]")
			return err
		})
	}
	encrypted("f")

	// A backup has no key, and nothing of the member.
	c.run(primary, "PATH="+mountedPrograms+`:$PATH; cd /var/lib/postgresql
runuser -u postgres -- pg_basebackup -h /run/postgresql -c fast -N -D copy
grep -q max_wal_senders copy/clusd.conf
if grep -r 'PRIVATE KEY' copy || grep -E '^(cluster_name|data_directory|primary_|archive_|ssl)' copy/*.conf; then exit 1; fi`)

	c.must("clone", "set", name, "TLS=required", "AccessRules=host postgres app all reject,host all clusd all reject,host all app all trust")
	logOn("dbname=postgres", "rejects connection")
	logOn("sslmode=disable", "rejects connection")
	encrypted("t")
	c.must("clone", "set", name, "AccessRules=host all all all trust colour=blue")
	c.awaitRemark(next, postgres.SettingRefused, "AccessRules", "colour")

	c.await(c.checkReports)
	c.check(primary.Service.PowerOff())
	logOn("target_session_attrs=read-write", "admitted")
	c.check(primary.Service.Start())
	c.await(c.checkReports)
	for _, host := range []string{floating, primary.Address()} {
		logOn("host="+host, "admitted")
		logOn("dbname=postgres host="+host, "rejects connection")
		logOn("sslmode=disable host="+host, "rejects connection")
	}

	c.must("clone", "set", name, "TLS=offered", "AccessRules=")
	c.verify()
	c.check(c.query(floating, `DROP DATABASE "Shop ""ü""; --"`),
		c.Run(patience(), "another\n", "clone", "secret", "set", name, postgres.PropOwnerPassword))
	logOn("dbname=postgres password=another", "admitted")
	c.verify()
	logOn("password=another", "does not exist")
}
