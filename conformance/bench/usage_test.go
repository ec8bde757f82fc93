//go:build long

package bench

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"

	"clusd/conformance/internal/rawrpc"
	"clusd/conformance/nodes"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// usage is the resource use of a process and of its descendants that run the same binary.
type usage struct {
	proportional int            // PSS in bytes, which shares a page with the other nodes of the machine too
	anonymous    int            // the part of the PSS that no file backs
	files        map[string]int // the most bytes of each file that one of the processes has in memory
	cpuTime      time.Duration
	wakeUps      int // how often one of their threads began to run
	daemons      int // processes that run the binary
	others       int // child processes that run another binary
}

// memory returns the bytes that the processes would need on a machine of their own. A mapped file, such
// as the program, counts once.
func (u *usage) memory() int {
	sum := u.anonymous
	for _, size := range u.files {
		sum += size
	}
	return sum
}

func usageOf(pid int) (u usage, err error) {
	u.files = map[string]int{}
	children, err := childrenByParent()
	if err != nil {
		return u, err
	}
	program, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid))
	for next := []int{pid}; len(next) > 0 && err == nil; next = next[1:] {
		if is, _ := os.Readlink(fmt.Sprintf("/proc/%d/exe", next[0])); is != program {
			u.others++
			continue
		}
		u.daemons++
		next = append(next, children[next[0]]...)
		err = errors.Join(u.addMemory(next[0]), u.addFiles(next[0]), u.addWork(next[0]))
	}
	return u, err
}

// childrenByParent reads the parent of every process, because not every kernel lists children.
func childrenByParent() (map[int][]int, error) {
	all, err := procfs.AllProcs()
	children := map[int][]int{}
	for _, p := range all {
		if stat, gone := p.Stat(); gone == nil {
			children[stat.PPID] = append(children[stat.PPID], p.PID)
		}
	}
	return children, err
}

func (u *usage) addMemory(pid int) error {
	memory, err := os.ReadFile(fmt.Sprintf("/proc/%d/smaps_rollup", pid))
	sums := map[string]*int{"Pss:": &u.proportional, "Pss_Anon:": &u.anonymous}
	for line := range strings.Lines(string(memory)) {
		if f := strings.Fields(line); sums[f[0]] != nil {
			n, bad := strconv.Atoi(f[1])
			err = errors.Join(err, bad)
			*sums[f[0]] += n << 10
		}
	}
	return err
}

func (u *usage) addFiles(pid int) error {
	mappings, err := os.ReadFile(fmt.Sprintf("/proc/%d/smaps", pid))
	sizes, file := map[string]int{}, ""
	for line := range strings.Lines(string(mappings)) {
		f := strings.Fields(line)
		sign := map[string]int{"Rss:": 1, "Anonymous:": -1}[f[0]]
		if !strings.HasSuffix(f[0], ":") {
			file = f[3] + " " + f[4] // its device and inode
		} else if sign != 0 {
			n, bad := strconv.Atoi(f[1])
			err = errors.Join(err, bad)
			sizes[file] += sign * n << 10
		}
	}
	for name, size := range sizes {
		u.files[name] = max(u.files[name], size)
	}
	return err
}

// addWork reads the scheduler's counters. Those in /proc/PID/stat are too coarse for an idle node.
func (u *usage) addWork(pid int) error {
	threads, err := procfs.AllThreads(pid)
	for _, t := range threads {
		stat, bad := t.Schedstat()
		err = errors.Join(err, bad)
		u.cpuTime += time.Duration(stat.RunningNanoseconds)
		u.wakeUps += int(stat.RunTimeslices)
	}
	return err
}

// idleUsage samples clusd, its guardian and its resource hosts every second. It returns the sample
// with the highest PSS, and their CPU use in percent of one core.
func idleUsage(b *testing.B, n *nodes.Node, window time.Duration) (peak usage, cpu float64) {
	b.Helper()
	sample := func() time.Duration {
		u, err := usageOf(n.Process())
		if err != nil {
			b.Fatal(err)
		}
		if u.proportional > peak.proportional {
			peak = u
		}
		return u.cpuTime
	}
	before, began := sample(), time.Now()
	for time.Since(began) < window {
		nodes.Sleep(b.Context(), time.Second)
		sample()
	}
	cpu = 100 * float64(sample()-before) / float64(time.Since(began))
	return peak, cpu
}

// BenchmarkThousand measures a node that runs 1,000 Generic Applications, each in its own group and
// polled every 5 s. They are first created one by one, and then started together with the node. It
// reports memory and CPU for the minute that begins 90 s after the last start.
func BenchmarkThousand(b *testing.B) {
	const count = 1000
	b.Setenv("CLUSD_BIN", uncached(b, nodes.Clusd()))
	n := nodes.StartForFaults(b, nodes.FaultOptions{Nodes: 1, Loopback: true}).Nodes[0]
	for _, way := range []struct {
		name  string
		begin func(b *testing.B) error
	}{
		{"made", func(b *testing.B) error {
			b.Helper()
			s, err := n.Connect(b.Context(), nodes.LongTimeout)
			if err != nil {
				return err
			}
			defer s.Close()
			return startApplications(s, count)
		}},
		{"restarted", func(*testing.B) error { return errors.Join(n.Stop(), n.Start()) }},
	} {
		b.Run(way.name, func(b *testing.B) {
			began := time.Now()
			if err := errors.Join(way.begin(b), awaitApplications(b, n, count)); err != nil {
				b.Fatal(err)
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(time.Since(began).Seconds(), "s-to-online")
			nodes.Sleep(b.Context(), 90*time.Second)
			peak, cpu := idleUsage(b, n, time.Minute)
			b.ReportMetric(float64(peak.proportional)/1e6, "MB-PSS")
			b.ReportMetric(float64(peak.anonymous)/1e6, "MB-anonymous")
			b.ReportMetric(cpu, "%cpu")
			if peak.others != count {
				b.Errorf("%d applications run, want %d", peak.others, count)
			}
		})
	}
	if err := n.Stop(); err != nil {
		b.Error(err)
	}
}

// uncached copies a binary and evicts the copy from the page cache, as after a boot. This makes the
// memory figures realistic. For a freshly written file, the kernel maps and counts megabytes where
// one page is needed. Pages that other processes share count only in part.
func uncached(b *testing.B, program string) string {
	b.Helper()
	name := filepath.Join(nodes.Dir(), "clusd-uncached")
	if err := nodes.Command("", "cp", program, name); err != nil {
		b.Fatal(err)
	}
	f, err := os.Open(name)
	if err == nil {
		err = errors.Join(f.Sync(), unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED), f.Close())
	}
	if err != nil {
		b.Fatal(err)
	}
	return name
}

// startApplications creates groups with one Generic Application each, and brings them online.
func startApplications(s *rawrpc.Session, count int) error {
	kind, err := s.OpenKey(`ResourceTypes\Generic Application`)
	if err == nil {
		err = errors.Join(s.SetNumber(kind, "LooksAlivePollInterval", 5000), s.SetNumber(kind, "IsAlivePollInterval", 5000))
	}
	for i := 0; i < count && err == nil; i++ {
		var g wire.CreateGroupOut
		var on wire.OnlineGroupOut
		if err = s.Call(42, &wire.CreateGroupIn{GroupName: fmt.Sprint("group", i)}, &g, &g.Status); err != nil {
			break
		}
		if _, err = s.CreateApplication(g.Group, fmt.Sprint("application", i), "/bin/sleep 100000"); err != nil {
			break
		}
		if err = s.Call(49, &wire.OnlineGroupIn{Group: g.Group}, &on, &on.Status); errors.Is(err, win32.ErrIOPending) {
			err = nil
		}
	}
	return err
}

// awaitApplications waits until the node runs count applications.
func awaitApplications(b *testing.B, n *nodes.Node, count int) error {
	b.Helper()
	return nodes.Poll(b.Context(), nodes.Patience, func() error {
		u, err := usageOf(n.Process())
		if err == nil && u.others != count {
			err = fmt.Errorf("%d applications run, want %d", u.others, count)
		}
		return err
	})
}
