//go:build system || long

package twin

import (
	"context"
	"net"
	"net/netip"
	"regexp"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"clusd/conformance/nodes"
)

const (
	sampleInterval = 250 * time.Millisecond
	clientInterval = 500 * time.Millisecond
	clientTimeout  = 3 * time.Second
	// idleInterval lets a service that starts on demand exit between two calls.
	idleInterval = 2500 * time.Millisecond
)

// watcher has a client on each service, and reads the machines' processes from the host. It asks
// neither clusd nor systemd.
type watcher struct {
	mu       sync.Mutex
	began    time.Time
	episodes map[string]*episode // by workload
}

// watch starts a watcher that runs until the test ends.
func watch(t *testing.T, network *nodes.Network, cluster []*nodes.Machine, twin *nodes.Machine) *watcher {
	t.Helper()
	w := &watcher{began: time.Now(), episodes: map[string]*episode{}}
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	answers, twinAnswers := make([]atomic.Bool, len(workloads)), make([]atomic.Bool, len(workloads))
	for i, load := range workloads {
		w.episodes[load.name] = &episode{samples: []sample{{}}, parts: load.parts()}
		pause := clientInterval
		if load.onDemand {
			pause = idleInterval
		}
		for result, at := range map[*atomic.Bool]netip.Prefix{&answers[i]: address(i), &twinAnswers[i]: twin.Host.Address(0)} {
			wg.Go(func() {
				repeat(t.Context(), pause, func() { result.Store(ask(network, at.Addr(), load)) })
			})
		}
	}
	wg.Go(func() {
		repeat(t.Context(), sampleInterval, func() {
			w.mu.Lock()
			defer w.mu.Unlock()
			onNodes := map[string]view{}
			for _, m := range cluster {
				onNodes[m.Name] = look(m)
			}
			onTwin := look(twin)
			for i, load := range workloads {
				s := sampleOf(load, onNodes)
				s.at = w.elapsed()
				s.answers = answers[i].Load()
				s.twinAnswers = twinAnswers[i].Load()
				s.twinCopy = onTwin.copyOf(load).id
				e := w.episodes[load.name]
				e.samples = append(e.samples, s)
			}
		})
	})
	return w
}

// sampleOf returns what the nodes have of a workload.
func sampleOf(load workload, onNodes map[string]view) sample {
	s := sample{copies: map[string]int{}, working: map[string]map[string]int{}}
	for node, v := range onNodes {
		if c := v.copyOf(load); c.id != 0 {
			s.copies[node] = c.id
		}
		for name, part := range v.partsOf(load) {
			if part.id == 0 || part.frozen {
				continue
			}
			if s.working[name] == nil {
				s.working[name] = map[string]int{}
			}
			s.working[name][node] = part.id
		}
		s.unpacking = s.unpacking || v.process(preinst).id != 0
	}
	return s
}

func repeat(ctx context.Context, pause time.Duration, fn func()) {
	for ctx.Err() == nil {
		fn()
		nodes.Sleep(ctx, pause)
	}
}

// elapsed returns the time since the chore began. The caller holds mu.
func (w *watcher) elapsed() time.Duration { return time.Since(w.began).Round(time.Millisecond) }

// begin starts new episodes with the last samples of the old ones.
func (w *watcher) begin() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.began = time.Now()
	for _, load := range workloads {
		first := w.episodes[load.name].last()
		first.at = 0
		w.episodes[load.name] = &episode{samples: []sample{first}, selfStarting: load.selfStarting, parts: load.parts()}
	}
}

// each calls fn for the episode of each workload, while no sample is added.
func (w *watcher) each(fn func(name string, e *episode)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, load := range workloads {
		fn(load.name, w.episodes[load.name])
	}
}

// ask reports whether a client gets the workload's reply.
func ask(network *nodes.Network, server netip.Addr, load workload) bool {
	if load.reply == "" {
		load.request, load.reply = "GET / HTTP/1.0\r\n\r\n", `^HTTP/1\.. 200`
	}
	var conn net.Conn
	err := network.Do(func() (err error) {
		conn, err = net.DialTimeout("tcp", netip.AddrPortFrom(server, load.port).String(), clientTimeout)
		return err
	})
	if err != nil {
		return false
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(clientTimeout))
	_, _ = conn.Write([]byte(load.request)) // the read fails too
	text := make([]byte, 64)
	n, _ := conn.Read(text) // only the text counts
	return regexp.MustCompile(load.reply).Match(text[:n])
}
