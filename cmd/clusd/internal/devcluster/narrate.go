package devcluster

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"
)

// pollInterval is how often the demo asks the service and the cluster.
const pollInterval = 100 * time.Millisecond

// narrator prints what happens in the demo. It is safe for concurrent use.
type narrator struct {
	mu  sync.Mutex // guards out
	out io.Writer
}

func (n *narrator) say(format string, args ...any) {
	n.mu.Lock()
	defer n.mu.Unlock()
	fmt.Fprintf(n.out, "%s  %s\n", time.Now().Format("15:04:05.0"), fmt.Sprintf(format, args...))
}

// followProcess reports the end of a node's process, unless ctx is done first.
func (n *narrator) followProcess(ctx context.Context, p *process) {
	select {
	case <-p.done:
		n.say("process: %s has ended (%s)", p.name(), p.cmd.ProcessState)
	case <-ctx.Done():
	}
}

// followCluster reports each change from the known facts, until ctx is done.
func (n *narrator) followCluster(ctx context.Context, o *observer, known []string) {
	const electionTime = 2 * time.Second // a shorter silence is normal after the loss of the leader
	for answered := time.Now(); pause(ctx); {
		facts := o.facts(ctx)
		switch {
		case facts != nil:
			answered = time.Now()
		case ctx.Err() != nil, time.Since(answered) < electionTime:
			continue
		default:
			facts = []string{"no node answers; the cluster needs a majority of its nodes"}
		}
		for _, fact := range facts {
			if !slices.Contains(known, fact) {
				n.say("cluster: %s", fact)
			}
		}
		known = facts
	}
}

// followService reports each change from the service's last answer, until ctx is done.
func (n *narrator) followService(ctx context.Context, hello helloClient, last string) {
	for answered := time.Now(); pause(ctx); {
		answer, err := hello.ask(ctx)
		switch {
		case ctx.Err() != nil, answer == last:
		case err != nil:
			n.say("service: no answer")
		default:
			n.say("service: %q, %.1f s after its last answer", answer, time.Since(answered).Seconds())
		}
		last = answer
		if err == nil {
			answered = time.Now()
		}
	}
}

// pause waits for pollInterval. It returns false if ctx is done.
func pause(ctx context.Context) bool {
	select {
	case <-time.After(pollInterval):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
