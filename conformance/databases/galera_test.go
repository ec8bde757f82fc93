//go:build system || long

package databases

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/conformance/internal/seen"
	"clusd/conformance/nodes"
	"clusd/internal/api/clones"
)

// galera is MariaDB with a primary on every node.
type galera struct {
	*cluster
	guide guide
}

func newGalera(tb testing.TB, c *cluster) galera {
	tb.Helper()
	page := readGuide(tb, "guides/galera.md")
	page.text = strings.Replace(page.text, "pc.recovery=false", "pc.recovery=false;gcache.size=8M", 1)
	return galera{c, page}
}

func (galera) name() string  { return "galera" }
func (galera) group() string { return "galera-NODE1" }

func (g galera) addresses() (list []string) {
	for _, n := range g.Nodes {
		list = append(list, n.Address())
	}
	return list
}

// installMariaDB does what the package would, with small files. The test's clients need no
// password. After a crash, mysqld_safe must not kill the servers of other nodes, which it can see.
const installMariaDB = `cat >/etc/mysql/mariadb.conf.d/80-small.cnf <<END
[mysqld]
skip_name_resolve
innodb_log_file_size = 8M
innodb_buffer_pool_size = 32M
[mysqld_safe]
skip_kill_mysqld
END
cat >/run/mysqld/tables.sql <<END
FLUSH PRIVILEGES;
CREATE DATABASE tests;
CREATE TABLE tests.numbers (n int PRIMARY KEY);
CREATE TABLE tests.beats (node int PRIMARY KEY, at datetime(6));
CREATE USER tester;
GRANT ALL ON tests.* TO tester;
END
mariadb-install-db --user=mysql --skip-test-db --extra-file=/run/mysqld/tables.sql`

func (g galera) setUp() error {
	first := g.Nodes[0]
	if err := g.run(first, installMariaDB); err != nil {
		return err
	}
	err := nodes.Each(g.Nodes[1:], func(n *nodes.Node) error {
		return g.run(n, fmt.Sprintf("cp -a /proc/%d/root/etc/mysql /etc; cp -a /proc/%[1]d/root/var/lib/mysql /var/lib", first.Process()))
	})
	if err == nil {
		err = nodes.Each(g.Nodes, func(n *nodes.Node) error { return g.run(n, g.guide.on("EVERY")) })
	}
	if err != nil {
		return err
	}
	return g.apply(g.guide.block("yaml"))
}

func (galera) connect(namespace, host string) (*session, error) {
	return converse(namespace, host+":3306", exec.Command("mariadb", "--no-defaults", "--batch", "--unbuffered", "--skip-column-names",
		"--skip-reconnect", "--user=tester", "--host="+host, "tests"))
}

// write relies on the client's exit at the first error.
func (galera) write(s *session, n int) error {
	reply, err := s.ask(fmt.Sprintf("INSERT INTO numbers VALUES (%d); SELECT 'committed';", n), replyTimeout)
	if err == nil && reply != "committed" {
		err = errors.New(reply)
	}
	return err
}

// members selects the addresses of the server's component, and whether that is a primary one.
const members = `SELECT group_concat(variable_value) FROM information_schema.global_status
WHERE variable_name IN ('wsrep_incoming_addresses', 'wsrep_cluster_status');`

// watch commits a change, and records the members of the primary component as a nodeSet.
func (g galera) watch(ctx context.Context, n *nodes.Node, primaries *seen.History) {
	repeat(ctx, 2*watchPause, func() (*session, error) { return g.connect(n.Host.Namespace, "127.0.0.1") }, func(s *session) error {
		begin := time.Now()
		reply, err := s.ask(fmt.Sprintf("REPLACE INTO beats VALUES (%d, now(6)); %s", n.Index, members), watchTimeout)
		if err == nil && slices.Contains(strings.Split(reply, ","), "Primary") {
			set := seen.Single(n.Index)
			for _, other := range g.Nodes {
				if strings.Contains(reply, other.Address()+":") {
					set |= seen.Single(other.Index)
				}
			}
			primaries.Add(int(set), begin)
		}
		return err
	})
}

func (g galera) stored(n *nodes.Node) (string, error) {
	return g.shell(n, "mariadb -BN -e 'SELECT n FROM tests.numbers'")
}

func (galera) losesWrites() bool { return false }

// standbys returns all nodes. It fails unless each server is in step with the two others.
func (g galera) standbys(clones.Clone) ([]*nodes.Node, error) {
	return g.Nodes, nodes.Each(g.Nodes, func(n *nodes.Node) error {
		out, err := g.shell(n, `mariadb -BN -e "SHOW STATUS WHERE variable_name IN ('wsrep_cluster_size', 'wsrep_local_state_comment')"`)
		if err == nil && (!strings.Contains(out, "\t3\n") || !strings.Contains(out, "\tSynced\n")) {
			err = fmt.Errorf("the server of %s reports %q", n, out)
		}
		return err
	})
}

func (galera) bringBack(_, _ *nodes.Node, _ bool) error { return nil }

// Galera starts from nothing, and each server gets the writes of the others.
func TestGaleraBootstraps(t *testing.T) {
	c := start(t, nodes.Options{})
	s := serve(t, c, newGalera(t, c))[0]
	if _, err := awaitWrite(&s.acknowledged, time.Now()); err != nil {
		t.Fatal(err)
	}
	if err := s.checkWrites(t, time.Time{}); err != nil {
		t.Error(err)
	}
}
