//go:build long

package databases

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/internal/api/clones"
)

// This file has what the sequences need to know of each database, and its administrator.

// tenants opens each database, by the name of its agent.
var tenants = map[string]func(testing.TB, *cluster) tenant{
	"pgsqlms": func(tb testing.TB, c *cluster) tenant {
		tb.Helper()
		return paf{newPAF(tb, c).withLittleWAL()}
	},
	"pgsql": func(tb testing.TB, c *cluster) tenant {
		tb.Helper()
		return postgres{c, readGuide(tb, "guides/postgresql-pgsql.md")}.withLittleWAL()
	},
	"redis": func(tb testing.TB, c *cluster) tenant {
		tb.Helper()
		return confirmedRedis{redis{c, readGuide(tb, "guides/redis.md")}}
	},
	"galera": func(tb testing.TB, c *cluster) tenant {
		tb.Helper()
		return newGalera(tb, c)
	},
}

// withLittleWAL makes the database fit the node's disk.
func (p postgres) withLittleWAL() postgres {
	p.guide.text = strings.Replace(p.guide.text, "wal_keep_size = 1GB", "wal_keep_size = 256MB", 1)
	return p
}

func (postgres) server() string { return "postgres" }
func (redis) server() string    { return "redis-server" }
func (galera) server() string   { return "mariadbd" }

func (redis) help(clones.Clone, time.Duration) (string, error)  { return "", nil }
func (galera) help(clones.Clone, time.Duration) (string, error) { return "", nil }

// confirmedRedis acknowledges a write only when both replicas have it.
type confirmedRedis struct{ redis }

func (r confirmedRedis) write(s *session, n int) error {
	if err := r.redis.write(s, n); err != nil {
		return err
	}
	reply, err := s.ask("WAIT 2 400", replyTimeout)
	if err == nil && reply != ":2" {
		err = errors.New(reply)
	}
	return err
}

func (confirmedRedis) losesWrites() bool { return false }

// whyRebuild prints why a server cannot follow the primary, if the manual names that cause.
const whyRebuild = `cd /var/lib/postgresql
if test -e tmp/PGSQL.lock; then
	echo lock file
elif /usr/lib/postgresql/15/bin/pg_controldata 15/main | grep -q 'state: *in production'; then
	echo crashed primary
elif tail -qn 12 "$(ls -t /var/log/postgresql/* | head -1)" | grep -qE "forked off|not in this server's history|not a child of|already been removed"; then
	echo diverged
fi`

// rebuildStragglers rebuilds the servers that do not follow the primary, for a cause that the manual
// names. Any other cause is left for the test to report.
func (p postgres) rebuildStragglers(clone clones.Clone) (string, error) {
	streaming, err := p.query(p.node(clone.Promoted[0]), "SELECT upper(application_name) FROM pg_stat_replication WHERE state = 'streaming'")
	if err != nil {
		return "", err
	}
	for _, i := range clone.Instances {
		if i.Promoted || slices.Contains(strings.Fields(streaming), i.Node) {
			continue
		}
		n := p.node(i.Node)
		cause, failed := p.shell(n, whyRebuild)
		if cause == "" && !i.Wanted { // pgsql has banned it
			cause = "ahead"
		}
		if failed == nil && cause != "" {
			return fmt.Sprintf("rebuilt %s (%s)", n, strings.TrimSpace(cause)),
				errors.Join(p.rebuild(n), p.run(n, "rm -rf /var/lib/postgresql/15/main.*; sync -f /var/lib/postgresql"))
		}
		err = errors.Join(err, failed)
	}
	return "", err
}

// How long the administrator watches before acting.
const (
	reconnection = 3 * time.Second  // of a standby
	election     = 20 * time.Second // by the agent pgsql
)

func (p paf) help(clone clones.Clone, waited time.Duration) (string, error) {
	if len(clone.Promoted) == 0 || waited < reconnection {
		return "", nil
	}
	return p.rebuildStragglers(clone)
}

func (p postgres) help(clone clones.Clone, waited time.Duration) (string, error) {
	if len(clone.Promoted) > 0 {
		return paf{p}.help(clone, waited)
	}
	last := p.node(clone.LastPrimary)
	if last == nil || instanceOn(clone, last).State == clones.Online { // a promotion under way has the lock file too
		return "", nil
	}
	if waited > election && p.run(last, "test -e /var/lib/postgresql/tmp/PGSQL.lock") == nil {
		return "unlocked " + last.Name, p.run(last, p.guide.on("LAST"))
	}
	return "", nil
}
