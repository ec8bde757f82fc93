//go:build system || long

package databases

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"time"

	"clusd/conformance/internal/seen"
	"clusd/conformance/nodes"
	"clusd/internal/api/clones"
)

const psql = "/usr/lib/postgresql/15/bin/psql"

type postgres struct {
	*cluster
	guide guide
}

func (postgres) name() string    { return "pg" }
func (postgres) group() string   { return "PostgreSQL" }
func (postgres) address() string { return "10.79.0.100" }

func (p postgres) addresses() []string { return []string{p.address()} }

// createTable limits the connections of the writer. Those that it abandons during a commit stay until
// a standby answers, and would lock the agent out.
const createTable = `runuser -u postgres -- psql -c 'SET synchronous_commit = local' \
	-c 'CREATE TABLE numbers (n int); CREATE ROLE writer LOGIN CONNECTION LIMIT 20; GRANT ALL ON numbers TO writer'`

func (p postgres) setUp() error {
	first, others := p.Nodes[0], p.Nodes[1:]
	// As the package would on each node. The test's clients need no password.
	err := p.run(first, `pg_createcluster 15 main --port 5432 --locale C -- --no-sync
echo 'host all postgres,writer all trust' | cat - /etc/postgresql/15/main/pg_hba.conf >/run/hba
cat /run/hba >/etc/postgresql/15/main/pg_hba.conf`)
	if err != nil {
		return err
	}
	for _, step := range []struct {
		on     []*nodes.Node
		script string
	}{
		{others, fmt.Sprintf("cp -a %s/own/etc/postgresql /etc; install -d -o postgres /var/lib/postgresql/15{,/main}", first.Dir)},
		{p.Nodes, p.guide.on("EVERY")},
		{p.Nodes[:1], p.guide.on("FIRST") + createTable},
		{others, strings.ReplaceAll(p.guide.on("OTHERS"), "10.79.0.11", "10.79.0.1")},
		{p.Nodes[:1], p.guide.on("COPIED")},
	} {
		if err := nodes.Each(step.on, func(n *nodes.Node) error { return p.run(n, step.script) }); err != nil {
			return err
		}
	}
	return p.apply(p.guide.block("yaml"))
}

func (p postgres) connect(namespace, host string) (*session, error) {
	return p.connectAs("writer", namespace, host)
}

func (postgres) connectAs(user, namespace, host string) (*session, error) {
	return converse(namespace, host+":5432",
		exec.Command(psql, "-XAt", "-v", "ON_ERROR_STOP=1", "dbname=postgres sslmode=disable gssencmode=disable host="+host+" user="+user))
}

func (postgres) write(s *session, n int) error {
	reply, err := s.ask(fmt.Sprintf("INSERT INTO numbers VALUES (%d);", n), replyTimeout)
	if err == nil && reply != "INSERT 0 1" {
		err = errors.New(reply)
	}
	return err
}

func (p postgres) watch(ctx context.Context, n *nodes.Node, primaries *seen.History) {
	repeat(ctx, watchPause, func() (*session, error) { return p.connectAs("postgres", n.Host.Namespace, "127.0.0.1") }, func(s *session) error {
		begin := time.Now()
		reply, err := s.ask("SELECT pg_is_in_recovery();", watchTimeout)
		if reply == "f" {
			primaries.Add(n.Index, begin)
		}
		return err
	})
}

func (p postgres) stored(n *nodes.Node) (string, error) {
	return p.shell(n, psql+" -XAt -h 127.0.0.1 -U postgres -c 'SELECT n FROM numbers'")
}

func (postgres) losesWrites() bool { return false }

const synchronous = "STREAMING|SYNC"

// standbys returns the nodes that can be promoted. It fails unless both standbys replicate.
func (p postgres) standbys(clone clones.Clone) (ready []*nodes.Node, err error) {
	for _, i := range clone.Instances {
		switch status := i.Attributes["pg-data-status"]; {
		case i.Promoted:
		case !strings.HasPrefix(status, "STREAMING|"):
			return nil, fmt.Errorf("%s is %s", i.Node, status)
		case status == synchronous && i.Score != nil && *i.Score > 0:
			ready = append(ready, p.node(i.Node))
		}
	}
	return ready, nil
}

// bringBack follows the guide for the old primary, and for a standby that was ahead of the new one.
func (p postgres) bringBack(old, primary *nodes.Node, clean bool) error {
	err := poll(func() error {
		clone, err := p.show(primary, p.name())
		if i := instanceOn(clone, old); err == nil && !strings.Contains(i.Reason, "PGSQL.lock") {
			err = fmt.Errorf("the old primary has not refused to start: %+v", i)
		}
		return err
	})
	if err != nil {
		return err
	}
	if clean {
		return p.run(old, p.guide.on("FORMER"))
	}
	rebuild := []*nodes.Node{old}
	third := p.Nodes[3-old.Index-primary.Index]
	streams := fmt.Sprintf(`%s -XAt -h 127.0.0.1 -U postgres -c "SELECT application_name, state FROM pg_stat_replication" | grep -ix '%s|streaming'`, psql, third.Name)
	if p.run(primary, streams) != nil {
		p.guide.tb.Logf("rebuilding %s too, which does not replicate", third)
		rebuild = append(rebuild, third)
	}
	return nodes.Each(rebuild, p.rebuild)
}
