//go:build long

package bench

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"clusd/conformance/nodes"
	"clusd/opnums/win32"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
)

// etcd is a three-member cluster of Debian's etcd-server on loopback addresses, with TLS and
// otherwise default settings. It runs beside clusd with the same disk, number of clients and size of
// values.
type etcd struct {
	dir     string
	members [3]*etcdMember
	tls     grpc.DialOption
}

type etcdMember struct {
	index        int
	client, peer string // addresses
	cmd          *exec.Cmd
	conn         *grpc.ClientConn
	pb.KVClient
	maintenance pb.MaintenanceClient
}

func etcdAddress(member int) string { return nodes.LoopbackAddress(101 + member) }

func newEtcd(tb testing.TB) *etcd {
	tb.Helper()
	dir, err := os.MkdirTemp(nodes.Dir(), "etcd-") //nolint:usetesting // on the same disk as clusd
	if err != nil {
		tb.Fatal(err)
	}
	e := &etcd{dir: dir, tls: grpc.WithTransportCredentials(credentials.NewTLS(writeCertificate(tb, dir)))}
	for i := range e.members {
		addr := etcdAddress(i)
		m := &etcdMember{index: i, client: addr + ":2379", peer: addr + ":2380"}
		if m.conn, err = grpc.NewClient(m.client, e.tls); err != nil {
			tb.Fatal(err)
		}
		m.KVClient, m.maintenance = pb.NewKVClient(m.conn), pb.NewMaintenanceClient(m.conn)
		e.members[i] = m
	}
	tb.Cleanup(func() {
		for _, m := range e.members {
			_ = m.conn.Close()
			if m.cmd != nil {
				m.kill(tb)
			}
		}
	})
	for _, m := range e.members {
		e.start(tb, m, "new")
	}
	e.ready(tb)
	return e
}

func (e *etcd) start(tb testing.TB, m *etcdMember, state string) {
	tb.Helper()
	var all []string
	for i, o := range e.members {
		all = append(all, fmt.Sprintf("m%d=https://%s", i, o.peer))
	}
	cert, key := filepath.Join(e.dir, certificateFile), filepath.Join(e.dir, keyFile)
	m.cmd = exec.Command("etcd", "--name", fmt.Sprint("m", m.index), "--data-dir", filepath.Join(e.dir, fmt.Sprint("m", m.index)),
		"--listen-client-urls", "https://"+m.client, "--advertise-client-urls", "https://"+m.client, "--listen-peer-urls", "https://"+m.peer,
		"--initial-advertise-peer-urls", "https://"+m.peer, "--initial-cluster", strings.Join(all, ","), "--initial-cluster-state", state,
		"--cert-file", cert, "--key-file", key, "--peer-cert-file", cert, "--peer-key-file", key, "--peer-trusted-ca-file", cert, "--peer-client-cert-auth",
		"--logger", "zap", "--log-outputs", filepath.Join(e.dir, fmt.Sprintf("m%d.log", m.index)))
	m.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := m.cmd.Start(); err != nil {
		tb.Fatalf("the comparison needs etcd 3.4 (Debian package etcd-server): %v", err)
	}
}

func (m *etcdMember) kill(tb testing.TB) {
	tb.Helper()
	if err := m.cmd.Process.Kill(); err != nil {
		tb.Error(err)
	}
	_ = m.cmd.Wait() // killed
}

// put writes a key on one member.
func (m *etcdMember) put(ctx context.Context, timeout time.Duration, key string, value []byte) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	_, err := m.Put(ctx, &pb.PutRequest{Key: []byte(key), Value: value})
	return err
}

func (e *etcd) ready(tb testing.TB) {
	tb.Helper()
	for _, m := range e.members {
		if err := nodes.Poll(tb.Context(), nodes.Patience, func() error { return m.put(tb.Context(), time.Second, "ready", []byte("x")) }); err != nil {
			tb.Fatal(err)
		}
	}
}

func (e *etcd) leader(tb testing.TB) *etcdMember {
	tb.Helper()
	for _, m := range e.members {
		s, err := m.maintenance.Status(tb.Context(), &pb.StatusRequest{})
		if err != nil {
			tb.Fatal(err)
		}
		if s.Leader == s.Header.MemberId {
			return m
		}
	}
	tb.Fatal("etcd has no leader")
	return nil
}

// leaderless kills etcd's leader and returns the time until a write succeeds.
func (e *etcd) leaderless(tb testing.TB) time.Duration {
	tb.Helper()
	e.ready(tb)
	leader := e.leader(tb)
	ctx, stop := context.WithTimeout(tb.Context(), nodes.Patience)
	defer stop()
	first := make(chan time.Duration, len(e.members))
	began := time.Now()
	leader.kill(tb)
	var wg sync.WaitGroup
	for _, m := range e.members {
		if m == leader {
			continue
		}
		wg.Go(func() {
			// Each attempt gets 50 ms, as in etcd's own benchmark, because a put that meets an
			// election blocks until it is over.
			if nodes.Poll(ctx, nodes.Patience, func() error { return m.put(ctx, 50*time.Millisecond, "Leaderless", []byte("x")) }) == nil {
				first <- time.Since(began)
			}
		})
	}
	var took time.Duration
	select {
	case took = <-first:
	case <-ctx.Done():
		tb.Fatal("no write to etcd succeeded")
	}
	stop()
	wg.Wait()
	e.start(tb, leader, "existing")
	e.ready(tb)
	return took
}

// side is one of the two compared systems. Its client function connects client number n to a node.
type side struct {
	name   string
	client func(tb testing.TB, n int) (work func(write bool) error, end func())
}

const (
	benchKeys  = 1000
	benchBytes = 256
	benchTime  = 3 * time.Second
	benchLong  = 15 * time.Second // long enough to include compaction and log truncation
)

func benchName() string { return fmt.Sprintf("key%03d", rand.IntN(benchKeys)) }

func clusdSide(c *nodes.Cluster) side {
	return side{"clusd", func(tb testing.TB, n int) (func(bool) error, func()) {
		tb.Helper()
		s, err := c.Nodes[n%len(c.Nodes)].Connect(tb.Context(), nodes.Patience)
		if err != nil {
			tb.Fatal(err)
		}
		value := make([]byte, benchBytes)
		return func(write bool) (err error) {
			for again := true; again; again = errors.Is(err, win32.ErrClusterNodeNotReady) { // retry as real clients do; counts towards the call
				if write {
					err = s.SetValue("Bench", benchName(), value)
				} else {
					_, err = s.QueryValue("Bench", benchName())
				}
			}
			return err
		}, s.Close
	}}
}

func (e *etcd) side() side {
	return side{"etcd", func(tb testing.TB, n int) (func(bool) error, func()) {
		tb.Helper()
		conn, err := grpc.NewClient(e.members[n%len(e.members)].client, e.tls)
		if err != nil {
			tb.Fatal(err)
		}
		kv, value := pb.NewKVClient(conn), make([]byte, benchBytes)
		return func(write bool) (err error) {
			if write {
				_, err = kv.Put(tb.Context(), &pb.PutRequest{Key: []byte(benchName()), Value: value})
			} else {
				_, err = kv.Range(tb.Context(), &pb.RangeRequest{Key: []byte(benchName())}) // linearizable
			}
			return err
		}, func() { _ = conn.Close() }
	}}
}

// closedLoop runs clients for a fixed time and reports their throughput and latency. The extra
// writers run at the same time and are not counted.
func (s side) closedLoop(b *testing.B, lasts time.Duration, clients int, write bool, writers int) {
	b.Helper()
	var mu sync.Mutex
	var took []time.Duration
	var failed error
	var wg sync.WaitGroup
	var ends []func()
	start := make(chan struct{})
	var until time.Time
	for i := range clients + writers {
		work, end := s.client(b, i)
		ends = append(ends, end)
		wg.Go(func() {
			<-start
			var mine []time.Duration
			var err error
			for err == nil && time.Now().Before(until) {
				began := time.Now()
				err = work(write || i >= clients)
				mine = append(mine, time.Since(began))
			}
			mu.Lock()
			defer mu.Unlock()
			failed = errors.Join(failed, err)
			if i < clients {
				took = append(took, mine...)
			}
		})
	}
	awaitIdleMachine(b)
	before := clientCPU(b)
	until = time.Now().Add(lasts)
	close(start)
	wg.Wait()
	spent := clientCPU(b) - before
	for _, end := range ends {
		end()
	}
	if failed != nil {
		b.Fatal(failed)
	}
	slices.Sort(took)
	b.ReportMetric(float64(len(took))/lasts.Seconds(), "per-s")
	b.ReportMetric(float64(spent.Microseconds())/float64(len(took)), "client-us/call")
	b.ReportMetric(milliseconds(took[len(took)/2]), "p50-ms")
	b.ReportMetric(milliseconds(took[len(took)*99/100]), "p99-ms")
}

// awaitIdleMachine waits until the CPUs are idle, so that deferred work of one system, such as
// compaction, does not slow the other.
func awaitIdleMachine(b *testing.B) {
	b.Helper()
	const window = 500 * time.Millisecond
	idle := func() time.Duration {
		text, err := os.ReadFile("/proc/stat")
		f := strings.Fields(string(text)) // cpu, user, nice, system, idle, iowait; units of 10 ms
		if err != nil || len(f) < 6 {
			b.Fatalf("%q: %v", f, err)
		}
		ticks, err := strconv.Atoi(f[4])
		if err != nil {
			b.Fatal(err)
		}
		return time.Duration(ticks) * 10 * time.Millisecond
	}
	err := nodes.Poll(b.Context(), nodes.Patience, func() error {
		before := idle()
		nodes.Sleep(b.Context(), window)
		if share := float64(idle()-before) / float64(window) / float64(runtime.NumCPU()); share < 0.8 {
			return fmt.Errorf("the machine was idle for %.0f %% of the time", 100*share)
		}
		return nil
	})
	if err != nil {
		b.Log("the machine is busy, which affects the figures:", err)
	}
}

// clientCPU returns the CPU time of this process, in which the clients run.
func clientCPU(b *testing.B) time.Duration {
	b.Helper()
	var u unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// footprint reports the memory and disk use per member. Memory includes child processes.
func footprint(b *testing.B, pids []int, dir string) {
	b.Helper()
	memory, members := 0, len(pids)
	for _, pid := range pids {
		u, err := usageOf(pid)
		if err != nil {
			b.Fatal(err)
		}
		memory += u.memory()
	}
	var used int64
	err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		var st unix.Stat_t
		if err == nil && unix.Lstat(path, &st) == nil {
			used += st.Blocks * 512
		}
		return nil //nolint:nilerr // the file was removed meanwhile
	})
	if err != nil {
		b.Fatal(err)
	}
	b.ReportMetric(float64(memory)/(1<<20)/float64(members), "MiB-memory/node")
	b.ReportMetric(float64(used)/(1<<20)/float64(members), "MiB-disk/node")
}

// BenchmarkBesideEtcd compares three nodes with three members of etcd on the same machine. Clients
// are spread over the nodes, and use sealed RPC for clusd and gRPC with TLS for etcd. Values
// have 256 bytes, and all writes are synced.
func BenchmarkBesideEtcd(b *testing.B) {
	c, e := nodes.StartForFaults(b, nodes.FaultOptions{Loopback: true}), newEtcd(b)
	s, err := c.Nodes[0].Connect(b.Context(), nodes.Patience)
	if err == nil {
		_, err = s.CreateKey("Bench")
	}
	if err != nil {
		b.Fatal(err)
	}
	foot := func(when string) {
		b.Run("foot/"+when+"/clusd", func(b *testing.B) {
			var pids []int
			for _, n := range c.Nodes {
				pids = append(pids, n.Process())
			}
			for b.Loop() {
				footprint(b, pids, filepath.Dir(c.Nodes[0].Dir))
			}
		})
		b.Run("foot/"+when+"/etcd", func(b *testing.B) {
			var pids []int
			for _, m := range e.members {
				pids = append(pids, m.cmd.Process.Pid)
			}
			for b.Loop() {
				footprint(b, pids, e.dir)
			}
		})
	}
	foot("new")
	for i := range benchKeys {
		name, value := fmt.Sprintf("key%03d", i), make([]byte, benchBytes)
		if _, err := s.CreateKey(`Bench\` + name); err != nil {
			b.Fatal(err)
		}
		if err := errors.Join(s.SetValue("Bench", name, value), e.members[0].put(b.Context(), nodes.Patience, name, value)); err != nil {
			b.Fatal(err)
		}
	}
	s.Close()
	foot(strconv.Itoa(benchKeys) + "keys")
	sides := []side{clusdSide(c), e.side()}
	for _, clients := range []int{1, 16, 64} {
		for _, kind := range []struct {
			name    string
			write   bool
			writers int
		}{{"write", true, 0}, {"read", false, 0}, {"read-during-writes", false, 4}} {
			for _, s := range sides {
				b.Run(fmt.Sprintf("%s/clients=%d/%s", kind.name, clients, s.name), func(b *testing.B) {
					for b.Loop() {
						s.closedLoop(b, benchTime, clients, kind.write, kind.writers)
					}
				})
			}
		}
	}
	for _, s := range sides {
		b.Run("write-for-long/clients=64/"+s.name, func(b *testing.B) {
			for b.Loop() {
				s.closedLoop(b, benchLong, 64, true, 0)
			}
		})
	}
	b.Run("fdatasync", func(b *testing.B) {
		for b.Loop() {
			syncRate(b)
		}
	})
	foot("used")
}

// syncRate reports how many synced writes of 256 bytes the disk completes per second.
func syncRate(b *testing.B) {
	b.Helper()
	f, err := os.Create(filepath.Join(nodes.Dir(), "sync"))
	if err != nil {
		b.Fatal(err)
	}
	defer f.Close()
	n := 0
	for began := time.Now(); time.Since(began) < benchTime; n++ {
		_, err := f.Write(make([]byte, benchBytes))
		if err = errors.Join(err, unix.Fdatasync(int(f.Fd()))); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(n)/benchTime.Seconds(), "per-s")
}

// BenchmarkEtcdLeaderKill is BenchmarkLeaderKill for etcd.
func BenchmarkEtcdLeaderKill(b *testing.B) {
	e := newEtcd(b)
	var took []time.Duration
	for b.Loop() {
		took = append(took, e.leaderless(b))
	}
	for len(took) < minKills {
		took = append(took, e.leaderless(b))
	}
	reportWindows(b, took)
}
