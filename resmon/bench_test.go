//go:build system || long

package resmon

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"clusd/resmon/guard"
)

// BenchmarkThousandApplications runs 1,000 Generic Applications with 5 s polls. It measures the CPU
// use (in percent of one core) and the memory of the guardian, the host and the monitor. CLUSD_BIN
// is the binary to use as guardian and host.
func BenchmarkThousandApplications(b *testing.B) {
	dir, err := os.MkdirTemp("/tmp", "rm") //nolint:usetesting // sockets need a short name
	if err != nil {
		b.Fatal(err)
	}
	defer os.RemoveAll(dir)
	o := Options{Dir: dir}
	if bin := os.Getenv("CLUSD_BIN"); bin != "" {
		if bin, err = filepath.Abs(bin); err != nil {
			b.Fatal(err)
		}
		o.Program = []string{bin}
	}
	m, err := Start(b.Context(), o)
	if err != nil {
		b.Fatal(err)
	}
	m.Lease(1, 1<<62)
	const count = 1000
	begun := time.Now()
	for i := range count {
		m.Do(Command{Number: 1, Kind: Online, Resource: Resource{
			ID: fmt.Sprintf("app-%d", i), Type: "Generic Application",
			Properties: Properties{"CommandLine": "/bin/sleep 100000"}, LooksAlive: 5 * time.Second,
		}})
	}
	host := 0
	for on := 0; on < count; {
		switch e := <-m.Events(); e.Kind {
		case Onlined:
			on++
			host = e.Host
		case StatusText, Progress, Opened, Published, Halting, Halted, Suspended, Resumed: // it rehearses stopping
		case OpenFailed, OnlineFailed, Stopped, NotStopped, Closed, Active, Configured, Failed, Failing, HostLost, FoundLeft, Guardian, StoppedLate,
			Received, Kept:
			b.Fatalf("%+v", e)
		}
	}
	b.ReportMetric(time.Since(begun).Seconds(), "s-to-online")
	guardian := m.Status().Guardian
	for b.Loop() {
		measure(b, map[string]int{"guardian": guardian, "host": host, "monitor": os.Getpid()})
	}
	until := guard.Now()
	dead := make(chan int64)
	go func() {
		events := filepath.Join(m.guardian.welcome.Root.Cgroup, "cgroup.events")
		for {
			if b, err := os.ReadFile(events); err != nil || bytes.Contains(b, []byte("populated 0")) {
				dead <- guard.Now()
				return
			}
			time.Sleep(time.Millisecond)
		}
	}()
	if err := m.StopAll(b.Context()); err != nil {
		b.Error(err)
	}
	b.ReportMetric(float64(guard.Now()-until)/1e6, "ms-to-proof")
	b.ReportMetric(float64(<-dead-until)/1e6, "ms-to-dead")
	if err := m.Stop(b.Context()); err != nil {
		b.Error(err)
	}
}

// measure reports CPU time over 20 s, and memory.
func measure(b *testing.B, processes map[string]int) {
	b.Helper()
	window := 20 * time.Second
	if os.Getenv("SHORT") != "" {
		window = time.Second
	}
	before := map[string]float64{}
	for name, pid := range processes {
		before[name] = seconds(pid)
	}
	time.Sleep(window)
	sum := 0.0
	for name, pid := range processes {
		cpu := 100 * (seconds(pid) - before[name]) / window.Seconds()
		sum += cpu
		b.ReportMetric(cpu, name+"-%cpu")
		b.ReportMetric(field(pid, "smaps_rollup", "Pss:"), name+"-MB-PSS")
		b.ReportMetric(field(pid, "status", "VmRSS:"), name+"-MB-RSS")
		b.ReportMetric(field(pid, "smaps_rollup", "Pss_Anon:"), name+"-MB-anon")
	}
	b.ReportMetric(sum, "all-%cpu")
}

// seconds returns the CPU time that a process has used.
func seconds(pid int) float64 {
	s, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	f := bytes.Fields(s[bytes.LastIndexByte(s, ')')+1:])
	user, _ := strconv.Atoi(string(f[11]))
	system, _ := strconv.Atoi(string(f[12]))
	return float64(user+system) / 100
}

// field reads a kB value from a process's /proc file and returns it in MB.
func field(pid int, file, name string) float64 {
	s, _ := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, file))
	_, after, _ := bytes.Cut(s, []byte(name))
	f := bytes.Fields(after)
	if len(f) == 0 {
		return 0
	}
	kb, _ := strconv.Atoi(string(f[0]))
	return float64(kb) / 1024
}
