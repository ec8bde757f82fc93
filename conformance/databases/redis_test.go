//go:build system || long

package databases

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"clusd/conformance/internal/seen"
	"clusd/conformance/nodes"
	"clusd/internal/api/clones"
)

const (
	redisPassword = "Secret-1"
	redisCLI      = "REDISCLI_AUTH=" + redisPassword + " redis-cli "
)

type redis struct {
	*cluster
	guide guide
}

func (redis) name() string        { return "redis" }
func (redis) group() string       { return "Redis" }
func (redis) addresses() []string { return []string{"10.79.0.101"} }

func (r redis) setUp() error {
	if err := nodes.Each(r.Nodes, func(n *nodes.Node) error { return r.run(n, r.guide.on("EVERY")) }); err != nil {
		return err
	}
	return r.apply(r.guide.block("yaml"))
}

func (redis) connect(namespace, host string) (*session, error) {
	conn, err := dial(namespace, host+":6379")
	if err != nil {
		return nil, err
	}
	s := &session{conn, bufio.NewReader(conn), conn.SetDeadline, func() { conn.Close() }}
	if _, err = s.ask("AUTH "+redisPassword, replyTimeout); err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

func (redis) write(s *session, n int) error {
	reply, err := s.ask(fmt.Sprint("SADD numbers ", n), replyTimeout)
	if err == nil && reply != ":1" {
		err = errors.New(reply)
	}
	return err
}

// watch sends a write that changes nothing. A replica refuses it.
func (r redis) watch(ctx context.Context, n *nodes.Node, primaries *seen.History) {
	repeat(ctx, watchPause, func() (*session, error) { return r.connect(n.Host.Namespace, "127.0.0.1") }, func(s *session) error {
		begin := time.Now()
		reply, err := s.ask("DEL nothing", watchTimeout)
		if reply == ":0" {
			primaries.Add(n.Index, begin)
		}
		return err
	})
}

func (r redis) stored(n *nodes.Node) (string, error) { return r.shell(n, redisCLI+"SMEMBERS numbers") }

func (redis) losesWrites() bool { return true }

// standbys returns the replicas, once both have all earlier writes.
func (r redis) standbys(clone clones.Clone) ([]*nodes.Node, error) {
	out, err := r.shell(r.node(clone.Promoted[0]), `printf 'INCR barrier\nWAIT 2 1000\n' | `+redisCLI)
	if err == nil && !strings.HasSuffix(out, "\n2\n") {
		err = fmt.Errorf("WAIT for two replicas answers %q", out)
	}
	return r.unpromoted(clone), err
}

func (redis) bringBack(_, _ *nodes.Node, _ bool) error { return nil }
