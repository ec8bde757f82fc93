package faults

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

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// etcd is a cluster of three members of Debian's etcd (package etcd-server) on loopback, with its own defaults, to compare with:
// the same machine, disk, number of clients and size of values, in the same run.
type etcd struct {
	dir     string
	members [clusterSize]*etcdMember
}

type etcdMember struct {
	index        int
	client, peer string // addresses
	cmd          *exec.Cmd
	conn         *grpc.ClientConn
	pb.KVClient
	maintenance pb.MaintenanceClient
}

func newEtcd(tb testing.TB) *etcd {
	tb.Helper()
	dir, err := os.MkdirTemp(nodes.Dir(), "etcd-") //nolint:usetesting // beside that of clusd
	if err != nil {
		tb.Fatal(err)
	}
	e := &etcd{dir: dir}
	for i := range e.members {
		pid := os.Getpid()
		addr := fmt.Sprintf("127.%d.%d.%d", 200+pid>>8%50, 1+pid%250, 101+i)
		m := &etcdMember{index: i, client: addr + ":2379", peer: addr + ":2380"}
		if m.conn, err = grpc.NewClient(m.client, grpc.WithTransportCredentials(insecure.NewCredentials())); err != nil {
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
		all = append(all, fmt.Sprintf("m%d=http://%s", i, o.peer))
	}
	m.cmd = exec.Command("etcd", "--name", fmt.Sprint("m", m.index), "--data-dir", filepath.Join(e.dir, fmt.Sprint("m", m.index)),
		"--listen-client-urls", "http://"+m.client, "--advertise-client-urls", "http://"+m.client, "--listen-peer-urls", "http://"+m.peer,
		"--initial-advertise-peer-urls", "http://"+m.peer, "--initial-cluster", strings.Join(all, ","), "--initial-cluster-state", state,
		"--logger", "zap", "--log-outputs", filepath.Join(e.dir, fmt.Sprintf("m%d.log", m.index)))
	m.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := m.cmd.Start(); err != nil {
		tb.Fatalf("etcd 3.4 is needed to compare with (Debian package etcd-server): %v", err)
	}
}

func (m *etcdMember) kill(tb testing.TB) {
	tb.Helper()
	if err := m.cmd.Process.Kill(); err != nil {
		tb.Error(err)
	}
	_ = m.cmd.Wait() // killed
}

// put makes a change on one member.
func (m *etcdMember) put(ctx context.Context, timeout time.Duration, key string, value []byte) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	_, err := m.Put(ctx, &pb.PutRequest{Key: []byte(key), Value: value})
	return err
}

func (e *etcd) ready(tb testing.TB) {
	tb.Helper()
	for _, m := range e.members {
		if err := nodes.Poll(tb.Context(), readyTimeout, func() error { return m.put(tb.Context(), time.Second, "ready", []byte("x")) }); err != nil {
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
	tb.Fatal("no leader of etcd")
	return nil
}

// leaderless is cluster.leaderless for etcd.
func (e *etcd) leaderless(tb testing.TB) time.Duration {
	tb.Helper()
	e.ready(tb)
	leader := e.leader(tb)
	ctx, stop := context.WithTimeout(tb.Context(), readyTimeout)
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
			// As the benchmark that etcd's figures are known by: tries of 50 ms, since a put waits out an election that it met.
			if nodes.Poll(ctx, readyTimeout, func() error { return m.put(ctx, 50*time.Millisecond, "Leaderless", []byte("x")) }) == nil {
				first <- time.Since(began)
			}
		})
	}
	var took time.Duration
	select {
	case took = <-first:
	case <-ctx.Done():
		tb.Fatal("no change of etcd succeeded")
	}
	stop()
	wg.Wait()
	e.start(tb, leader, "existing")
	e.ready(tb)
	return took
}

// side is one of the two that are compared: what a client does there, on any node.
type side struct {
	name   string
	client func(tb testing.TB, n int) (work func(write bool) error, end func())
}

const (
	benchKeys   = 1000
	benchOctets = 256
	benchTime   = 3 * time.Second
	benchLong   = 15 * time.Second // in which a node merges tables and shortens its log, whether somebody writes or not
)

func benchName() string { return fmt.Sprintf("key%03d", rand.IntN(benchKeys)) }

func (c *cluster) side() side {
	return side{"clusd", func(tb testing.TB, n int) (func(bool) error, func()) {
		tb.Helper()
		s, err := connect(tb.Context(), c.nodes[n%len(c.nodes)], readyTimeout)
		if err != nil {
			tb.Fatal(err)
		}
		value := make([]byte, benchOctets)
		return func(write bool) (err error) {
			for again := true; again; again = errors.Is(err, nodeNotReady) { // as clients do, within the time of the call
				if write {
					err = s.setValue("Bench", benchName(), value)
				} else {
					_, err = s.queryValue("Bench", benchName())
				}
			}
			return err
		}, s.close
	}}
}

func (e *etcd) side() side {
	return side{"etcd", func(tb testing.TB, n int) (func(bool) error, func()) {
		tb.Helper()
		conn, err := grpc.NewClient(e.members[n%len(e.members)].client, grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			tb.Fatal(err)
		}
		kv, value := pb.NewKVClient(conn), make([]byte, benchOctets)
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

// closedLoop has clients work for some time and reports what they did. Beside them other clients may write.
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
	settle(b)
	before := ownTime(b)
	until = time.Now().Add(lasts)
	close(start)
	wg.Wait()
	spent := ownTime(b) - before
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

// settle waits until the machine does nothing: what one side has put off, such as merging tables, must not cost the other one.
func settle(b *testing.B) {
	b.Helper()
	const window = 500 * time.Millisecond
	idle := func() time.Duration {
		text, err := os.ReadFile("/proc/stat")
		f := strings.Fields(string(text)) // of all processors: cpu, user, nice, system, idle, iowait, in hundredths of a second
		if err != nil || len(f) < 6 {
			b.Fatalf("%q: %v", f, err)
		}
		ticks, err := strconv.Atoi(f[4])
		if err != nil {
			b.Fatal(err)
		}
		return time.Duration(ticks) * 10 * time.Millisecond
	}
	err := nodes.Poll(b.Context(), readyTimeout, func() error {
		before := idle()
		hold(b.Context(), window)
		if share := float64(idle()-before) / float64(window) / float64(runtime.NumCPU()); share < 0.8 {
			return fmt.Errorf("the machine was idle for %.0f %% of the time", 100*share)
		}
		return nil
	})
	if err != nil {
		b.Log("the figures are of a machine with other work:", err)
	}
}

// ownTime is the processor time that the clients have used: they run in this process.
func ownTime(b *testing.B) time.Duration {
	b.Helper()
	var u unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// footprint reports what the processes of the members have in memory, with those that they have started, and what is on the disk, per member.
func footprint(b *testing.B, pids []int, dir string) {
	b.Helper()
	memory, members := 0, len(pids)
	for _, pid := range pids {
		u, err := usageOf(pid)
		if err != nil {
			b.Fatal(err)
		}
		memory += u.proportional
	}
	var octets int64
	err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		var st unix.Stat_t
		if err == nil && unix.Lstat(path, &st) == nil {
			octets += st.Blocks * 512
		}
		return nil //nolint:nilerr // a file that is just being removed
	})
	if err != nil {
		b.Fatal(err)
	}
	b.ReportMetric(float64(memory)/(1<<20)/float64(members), "MiB-memory/node")
	b.ReportMetric(float64(octets)/(1<<20)/float64(members), "MiB-disk/node")
}

// BenchmarkBesideEtcd compares three nodes with three members of etcd on the same machine: calls over the wire (sealed RPC here,
// gRPC without TLS there) with values of 256 octets, clients spread over the nodes, everything synced.
func BenchmarkBesideEtcd(b *testing.B) {
	c, e := newCluster(b, false), newEtcd(b)
	s, err := connect(b.Context(), c.nodes[0], readyTimeout)
	if err == nil {
		_, err = s.createKey("Bench")
	}
	if err != nil {
		b.Fatal(err)
	}
	foot := func(when string) {
		b.Run("foot/"+when+"/clusd", func(b *testing.B) {
			var pids []int
			for _, n := range c.nodes {
				pids = append(pids, n.cmd.Process.Pid)
			}
			for b.Loop() {
				footprint(b, pids, filepath.Dir(c.nodes[0].dir))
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
		name, value := fmt.Sprintf("key%03d", i), make([]byte, benchOctets)
		if _, err := s.createKey(`Bench\` + name); err != nil {
			b.Fatal(err)
		}
		if err := errors.Join(s.setValue("Bench", name, value), e.members[0].put(b.Context(), readyTimeout, name, value)); err != nil {
			b.Fatal(err)
		}
	}
	s.close()
	foot(strconv.Itoa(benchKeys) + "keys")
	sides := []side{c.side(), e.side()}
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

// syncRate reports how often the disk syncs 256 octets.
func syncRate(b *testing.B) {
	b.Helper()
	f, err := os.Create(filepath.Join(nodes.Dir(), "sync"))
	if err != nil {
		b.Fatal(err)
	}
	defer f.Close()
	n := 0
	for began := time.Now(); time.Since(began) < benchTime; n++ {
		_, err := f.Write(make([]byte, benchOctets))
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
	for len(took) < leaderKills {
		took = append(took, e.leaderless(b))
	}
	reportWindows(b, took)
}
