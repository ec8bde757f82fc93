package eventhook

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"clusd/clusdb/schema"
	"clusd/internal/api/alert"
)

const (
	// testPoll is how long a node waits for a test before it answers. A delivery may take longer
	// than a question between nodes.
	testPoll     = time.Second
	testLifetime = time.Minute      // of results that are not fetched
	testTimeout  = 25 * time.Second // of a delivery; clusctl waits 30 s for the results
	maxTests     = 4                // at once
)

// testRun is a test on this node.
type testRun struct {
	began   time.Time
	done    chan struct{}
	results []alert.Result // these two are set before done is closed
	err     error
}

// Test sends a test event to the named receiver, or to all for "". Every node that is up sends one,
// because any of them may lead later. There are no results if there is no such receiver.
func (s *Service) Test(ctx context.Context, receiver string) ([]alert.Result, error) {
	nodes, err := s.nodesUp()
	if err != nil {
		return nil, err
	}
	q := question{Kind: askTest, Test: rand.Text(), Receiver: receiver}
	byNode := make([][]alert.Result, len(nodes))
	var wg sync.WaitGroup
	for i, n := range nodes {
		wg.Go(func() { byNode[i] = s.testFrom(ctx, n, q) })
	}
	wg.Wait()
	results := slices.Concat(byNode...)
	slices.SortFunc(results, func(a, b alert.Result) int {
		return cmp.Or(cmp.Compare(a.Receiver, b.Receiver), cmp.Compare(a.Node, b.Node))
	})
	return results, ctx.Err()
}

func (s *Service) testFrom(ctx context.Context, n schema.Node, q question) []alert.Result {
	for ctx.Err() == nil {
		a, err := s.ask(ctx, n.ID, q)
		if err != nil {
			return []alert.Result{{Node: n.Name, Error: fmt.Sprintf("the node could not run the test (%v): check its state and its version", err)}}
		}
		if !a.Running {
			return a.Results
		}
	}
	return nil
}

func (s *Service) answerTest(q question) (answer, error) {
	run, err := s.beginTest(q)
	if err != nil {
		return answer{}, err
	}
	select {
	case <-time.After(testPoll):
		return answer{Running: true}, nil
	case <-run.done:
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.tests, q.Test)
	return answer{Results: run.results}, run.err
}

// beginTest returns the test of a question, and starts it if it is new.
func (s *Service) beginTest(q question) (*testRun, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if run := s.tests[q.Test]; run != nil {
		return run, nil
	}
	maps.DeleteFunc(s.tests, func(_ string, old *testRun) bool { return time.Since(old.began) > testLifetime })
	if len(s.tests) >= maxTests {
		return nil, fmt.Errorf("%d other tests are running", maxTests)
	}
	if s.ctx.Err() != nil {
		return nil, errors.New("it is stopping")
	}
	run := &testRun{began: time.Now(), done: make(chan struct{})}
	s.tests[q.Test] = run
	s.wg.Go(func() {
		defer close(run.done)
		run.results, run.err = s.testHere(q.Receiver)
	})
	return run, nil
}

// testHere makes one attempt for each receiver, all at once and ahead of their queues.
func (s *Service) testHere(receiver string) ([]alert.Result, error) {
	ctx, cancel := context.WithTimeout(s.ctx, recordTimeout)
	defer cancel()
	s.reloading.Lock()
	err := s.cfg.DB.View(ctx, s.readReceivers) // the receiver may just have been set
	s.reloading.Unlock()
	if err != nil {
		return nil, err
	}
	senders := slices.DeleteFunc(s.allSenders(), func(to *sender) bool { return receiver != "" && !to.receiver.Load().Is(receiver) })
	e := s.ownEvent(Event{Kind: "test", Severity: "info", Text: "test alert from " + s.cfg.Node})
	results := make([]alert.Result, len(senders))
	var wg sync.WaitGroup
	for i, to := range senders {
		results[i] = alert.Result{Receiver: to.receiver.Load().Name, Node: s.cfg.Node}
		wg.Go(func() {
			if failed := to.test(s.ctx, &e); failed != nil {
				results[i].Error = fmt.Sprintf("%.1000s", failed)
				return
			}
			to.trouble.clear()
		})
	}
	wg.Wait()
	return results, nil
}

func (s *sender) test(ctx context.Context, e *Event) error {
	ctx, cancel := context.WithTimeout(ctx, testTimeout)
	defer cancel()
	err := s.attempt(ctx, s.receiver.Load().Settings, &delivery{Event: *e})
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("no answer within %v: %w", testTimeout, err)
	}
	return err
}
