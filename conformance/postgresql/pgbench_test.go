//go:build long

package postgresql

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"sync/atomic"
	"time"

	"clusd/conformance/nodes"
)

// pgbench runs that program among the clients. hosts is a list with commas.
func (c *client) pgbench(ctx context.Context, hosts string, args ...string) (string, error) {
	const settings = "user=postgres dbname=postgres sslmode=disable target_session_attrs=primary connect_timeout=2 " +
		"keepalives_idle=1 keepalives_interval=1 tcp_user_timeout=3000 host="
	cmd := exec.CommandContext(ctx, debianPrograms+"/pgbench", append(args, settings+hosts)...)
	var out strings.Builder
	cmd.Env, cmd.Stdout, cmd.Stderr = []string{"PGPASSWORD=" + c.password}, &out, &out
	err := c.network.Do(cmd.Start)
	if err == nil {
		err = cmd.Wait()
	}
	if err != nil {
		err = fmt.Errorf("pgbench %q: %w\n%s", args, err, &out)
	}
	return out.String(), err
}

// populate creates the tables of pgbench, with at least the given size.
func (c *client) populate(ctx context.Context, hosts string, megabytes int) error {
	const perScale = 15
	_, err := c.pgbench(ctx, hosts, "--initialize", "--init-steps=dtGvp", fmt.Sprint("--scale=", (megabytes+perScale-1)/perScale))
	return err
}

// figure returns the number that follows a label in the output of pgbench, or 0.
func figure(out, label string) (n float64) {
	_, rest, _ := strings.Cut(out, label)
	_, _ = fmt.Sscan(rest, &n) // a run that could not connect has no figures
	return n
}

// load is pgbench, started again whenever it ends.
type load struct {
	client       *client
	acknowledged atomic.Int64 // transactions of the runs that have ended
	noted        int64        // their number at the last awaitProgress
}

// startLoad runs four clients on the tables of populate until ctx ends. more are arguments for
// pgbench, such as --rate=100.
func (c *client) startLoad(ctx context.Context, hosts string, more ...string) *load {
	l := &load{client: c}
	args := append([]string{"--no-vacuum", "--client=4", "--time=3"}, more...)
	c.running.Go(func() {
		for ctx.Err() == nil {
			limited, cancel := context.WithTimeout(ctx, patient) // a hung server keeps its connections
			out, err := c.pgbench(limited, hosts, args...)
			cancel()
			l.acknowledged.Add(int64(figure(out, "actually processed: ")))
			if err != nil {
				nodes.Sleep(ctx, 200*time.Millisecond)
			}
		}
	})
	return l
}

// awaitProgress waits until a run has had commits since the last call.
func (l *load) awaitProgress() error {
	before := l.noted
	return poll(func() error {
		if l.noted = l.acknowledged.Load(); l.noted == before {
			return errors.New("pgbench commits nothing")
		}
		return nil
	})
}

// check returns an error unless a server has as many transactions as were acknowledged, and all
// parts of each. A standby may lag.
func (l *load) check(host string) error {
	const sums = `SELECT count(*), coalesce(sum(delta), 0), (SELECT sum(abalance) FROM pgbench_accounts),
		(SELECT sum(tbalance) FROM pgbench_tellers), (SELECT sum(bbalance) FROM pgbench_branches) FROM pgbench_history`
	want := l.acknowledged.Load()
	var count, history, accounts, tellers, branches int64
	switch err := l.client.query(host, sums, &count, &history, &accounts, &tellers, &branches); {
	case err != nil:
		return err
	case count < want:
		return fmt.Errorf("%s has %d of %d acknowledged transactions of pgbench", host, count, want)
	case accounts != history || tellers != history || branches != history:
		return fmt.Errorf("the balances at %s differ: history %d, accounts %d, tellers %d, branches %d", host, history, accounts, tellers, branches)
	}
	return nil
}
