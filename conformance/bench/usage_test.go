package faults

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/conformance/nodes"
	"clusd/opnums/wire"
)

// usage is what a daemon takes, together with those that it has started of the same program.
type usage struct {
	resident     int // octets, RSS: a page that several have counts for each
	proportional int // PSS: it counts once
	anonymous    int // of that, what is no file's
	processor    time.Duration
	others       int // processes of other programs that they have started
}

func usageOf(pid int) (u usage, err error) {
	program, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid))
	for next := []string{strconv.Itoa(pid)}; len(next) > 0 && err == nil; next = next[1:] {
		proc := "/proc/" + next[0]
		if is, _ := os.Readlink(proc + "/exe"); is != program {
			u.others++
			continue
		}
		threads, _ := filepath.Glob(proc + "/task/*/children") // only a bad pattern is an error
		for _, t := range threads {
			children, _ := os.ReadFile(t) // one that has ended has none
			next = append(next, strings.Fields(string(children))...)
		}
		err = u.add(proc)
	}
	return u, err
}

// add counts a process.
func (u *usage) add(proc string) error {
	memory, err := os.ReadFile(proc + "/smaps_rollup")
	stat, serr := os.ReadFile(proc + "/stat")
	if err = errors.Join(err, serr); err != nil {
		return err
	}
	number := func(text string) int {
		n, bad := strconv.Atoi(text)
		err = errors.Join(err, bad)
		return n
	}
	sums := map[string]*int{"Rss:": &u.resident, "Pss:": &u.proportional, "Pss_Anon:": &u.anonymous}
	for line := range strings.Lines(string(memory)) {
		if f := strings.Fields(line); sums[f[0]] != nil {
			*sums[f[0]] += number(f[1]) << 10
		}
	}
	const user, system, tick = 11, 12, 10 * time.Millisecond // fields after the name; USER_HZ
	f := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
	u.processor += time.Duration(number(f[user])+number(f[system])) * tick
	return err
}

// idle looks at clusd, its guardian and its resource hosts each second for some time. It gives what they had when that was most, and the percent of a
// core that they have used.
func (n *node) idle(b *testing.B, window time.Duration) (most usage, cpu float64) {
	b.Helper()
	look := func() time.Duration {
		u, err := usageOf(n.cmd.Process.Pid)
		if err != nil {
			b.Fatal(err)
		}
		if u.proportional > most.proportional {
			most = u
		}
		return u.processor
	}
	before, began := look(), time.Now()
	for time.Since(began) < window {
		hold(b.Context(), time.Second)
		look()
	}
	cpu = 100 * float64(look()-before) / float64(time.Since(began))
	return most, cpu
}

// BenchmarkThousand measures a node that runs 1,000 Generic Applications, each in its own group and
// polled every 5 s. They are first created one by one, and then started together with the node. It
// reports memory and CPU for the minute that begins 90 s after the last start.
func BenchmarkThousand(b *testing.B) {
	const count = 1000
	b.Setenv("CLUSD_BIN", uncached(b, nodes.Clusd()))
	n := newClusterOf(b, 1, false).nodes[0]
	for _, way := range []struct {
		name  string
		begin func(b *testing.B) error
	}{
		{"made", func(b *testing.B) error {
			b.Helper()
			s, err := connect(b.Context(), n, patient)
			if err != nil {
				return err
			}
			defer s.close()
			return s.applications(count)
		}},
		{"restarted", func(*testing.B) error { return errors.Join(n.stop(), n.start()) }},
	} {
		b.Run(way.name, func(b *testing.B) {
			began := time.Now()
			if err := errors.Join(way.begin(b), n.runs(b, count)); err != nil {
				b.Fatal(err)
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(time.Since(began).Seconds(), "s-to-online")
			hold(b.Context(), 90*time.Second)
			most, cpu := n.idle(b, time.Minute)
			b.ReportMetric(float64(most.proportional)/1e6, "MB-PSS")
			b.ReportMetric(float64(most.anonymous)/1e6, "MB-anonymous")
			b.ReportMetric(cpu, "%cpu")
			if most.others != count {
				b.Errorf("%d applications run, want %d", most.others, count)
			}
		})
	}
	if err := n.stop(); err != nil {
		b.Error(err)
	}
}

// uncached copies a program, and leaves it as it is when the machine has started: not in the page cache. Of a file that was just written the kernel maps
// megabytes where a page is needed, and counts them; and the pages of one that others run count in part only.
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

// applications makes groups of one Generic Application, and has them come online.
func (s *session) applications(count int) error {
	kind, err := s.openKey(`ResourceTypes\Generic Application`)
	if err == nil {
		err = errors.Join(s.setNumber(kind, "LooksAlivePollInterval", 5000), s.setNumber(kind, "IsAlivePollInterval", 5000))
	}
	for i := 0; i < count && err == nil; i++ {
		var g wire.CreateGroupOut
		var on wire.OnlineGroupOut
		if err = s.call(42, &wire.CreateGroupIn{GroupName: fmt.Sprint("group", i)}, &g, &g.Status); err != nil {
			break
		}
		if _, err = s.application(g.Group, fmt.Sprint("application", i), "/bin/sleep 100000"); err != nil {
			break
		}
		if err = s.call(49, &wire.OnlineGroupIn{Group: g.Group}, &on, &on.Status); errors.Is(err, ioPending) {
			err = nil
		}
	}
	return err
}

// runs waits until the node has started so many programs.
func (n *node) runs(b *testing.B, count int) error {
	b.Helper()
	return nodes.Poll(b.Context(), readyTimeout, func() error {
		u, err := usageOf(n.cmd.Process.Pid)
		if err == nil && u.others != count {
			err = fmt.Errorf("%d programs run, not %d", u.others, count)
		}
		return err
	})
}
