//go:build system || long

package agent_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/api/postgres"
)

// useCountedDisk gives the node an ext4 file system on a device of its own. The function that it
// returns reads how many flushes that device has completed.
func (n *node) useCountedDisk() (flushes func() float64) {
	c := n.c
	c.t.Helper()
	n.useDisk()
	var stat unix.Stat_t
	c.must(unix.Stat(filepath.Join(c.dir, n.name), &stat))
	return func() float64 {
		c.t.Helper()
		const flushesField = 15 // see Documentation/block/stat.rst of Linux
		text, err := os.ReadFile(fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(stat.Dev), unix.Minor(stat.Dev)))
		c.must(err)
		count, err := strconv.ParseFloat(strings.Fields(string(text))[flushesField], 64)
		c.must(err)
		return count
	}
}

// usage returns the running totals of an idle clone, by the unit of the benchmark. Those of the
// agent are for one instance.
func (c *cluster) usage(flushes []func() float64) map[string]float64 {
	c.t.Helper()
	sessions, err := strconv.ParseFloat(c.nodes[0].exec("select sum(sessions) from pg_stat_database"), 64)
	c.must(err)
	var own unix.Rusage
	c.must(unix.Getrusage(unix.RUSAGE_SELF, &own))
	instances := float64(len(c.nodes))
	return map[string]float64{
		"primary-flushes/min": flushes[0](), "standby-flushes/min": flushes[1](), "primary-sessions/min": sessions,
		"agent-wakeups/min": float64(own.Nvcsw) / instances,
		"agent-cpu-ms/min":  float64(own.Utime.Nano()+own.Stime.Nano()) / 1e6 / instances,
	}
}

// BenchmarkIdleInstance measures a minute of an idle primary and its standby. The flushes are those
// that reach the device, from the agent, the server and the file system together.
func BenchmarkIdleInstance(b *testing.B) {
	db := newCluster(b, 2, nil)
	flushes := []func() float64{db.nodes[0].useCountedDisk(), db.nodes[1].useCountedDisk()}
	db.adopt()
	for _, n := range db.nodes {
		n.exec("checkpoint")
		db.run(exec.Command("sync", "--file-system", n.dir))
	}
	time.Sleep(20 * time.Second) // PostgreSQL logs its running transactions within 15 s of a write
	before := db.usage(flushes)
	for b.Loop() {
		time.Sleep(time.Minute)
	}
	for unit, after := range db.usage(flushes) {
		b.ReportMetric((after-before[unit])/float64(b.N), unit)
	}
	db.nodes[0].awaitState(postgres.Primary)
}
