//go:build system || long

package twin

import (
	"cmp"
	"context"
	"io"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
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
		w.episodes[load.name] = &episode{samples: []sample{{}}}
		for result, at := range map[*atomic.Bool]netip.Prefix{&answers[i]: address(i), &twinAnswers[i]: twin.Host.Address(0)} {
			wg.Go(func() {
				repeat(t.Context(), clientInterval, func() { result.Store(ask(network, netip.AddrPortFrom(at.Addr(), load.port))) })
			})
		}
	}
	wg.Go(func() {
		repeat(t.Context(), sampleInterval, func() {
			w.mu.Lock()
			defer w.mu.Unlock()
			onNodes, onTwin := copiesOnAll(cluster), copiesOn(twin)
			for i, load := range workloads {
				e := w.episodes[load.name]
				e.samples = append(e.samples, sample{
					at: w.elapsed(), answers: answers[i].Load(), copies: onNodes[load.name],
					twinAnswers: twinAnswers[i].Load(), twinCopy: onTwin[load.name],
				})
			}
		})
	})
	return w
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
		w.episodes[load.name] = &episode{samples: []sample{first}, selfStarting: load.selfStarting}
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

// ask reports whether a web server sends its page, or MariaDB its first packet.
func ask(network *nodes.Network, server netip.AddrPort) bool {
	var conn net.Conn
	err := network.Do(func() (err error) {
		conn, err = net.DialTimeout("tcp", server.String(), clientTimeout)
		return err
	})
	if err != nil {
		return false
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(clientTimeout))
	reply := make([]byte, len("HTTP/1.1 200"))
	if server.Port() != mariadbPort {
		_, _ = conn.Write([]byte("GET / HTTP/1.0\r\n\r\n")) // the read fails too
	}
	_, err = io.ReadFull(conn, reply)
	return err == nil && (server.Port() == mariadbPort || strings.HasSuffix(string(reply), " 200"))
}

// copiesOnAll returns the copies of each workload, by machine.
func copiesOnAll(machines []*nodes.Machine) map[string]map[string]int {
	all := map[string]map[string]int{}
	for _, load := range workloads {
		all[load.name] = map[string]int{}
	}
	for _, m := range machines {
		for name, id := range copiesOn(m) {
			all[name][m.Name] = id
		}
	}
	return all
}

// copiesOn returns the host's ID of the oldest process of each workload that runs on a machine.
func copiesOn(m *nodes.Machine) map[string]int {
	oldest, started := map[string]int{}, map[string]int{}
	for _, id := range processes(m) {
		command, _ := os.ReadFile("/proc/" + id + "/cmdline") // the process may have ended
		for _, load := range workloads {
			if !strings.HasPrefix(string(command), load.process) {
				continue
			}
			pid, start, ok := startOf(id)
			older := cmp.Or(cmp.Compare(start, started[load.name]), cmp.Compare(pid, oldest[load.name])) < 0
			if ok && (oldest[load.name] == 0 || older) {
				oldest[load.name], started[load.name] = pid, start
			}
		}
	}
	return oldest
}

// processes lists all processes in the control groups of a machine. Groups come and go meanwhile.
func processes(m *nodes.Machine) (ids []string) {
	_ = filepath.WalkDir(m.Host.Group, func(path string, entry fs.DirEntry, _ error) error {
		if entry != nil && entry.IsDir() {
			list, _ := os.ReadFile(filepath.Join(path, "cgroup.procs"))
			ids = append(ids, strings.Fields(string(list))...)
		}
		return nil
	})
	return ids
}

// startOf returns the ID of a process as a number, and its start in ticks since the host's boot.
func startOf(id string) (pid, start int, ok bool) {
	const startField = 21 // no name of a workload's process has a space
	stat, _ := os.ReadFile("/proc/" + id + "/stat")
	fields := strings.Fields(string(stat))
	if len(fields) <= startField {
		return 0, 0, false
	}
	pid, _ = strconv.Atoi(id)
	start, err := strconv.Atoi(fields[startField])
	return pid, start, err == nil
}
