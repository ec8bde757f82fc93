//go:build long

package systemd

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"clusd/conformance/nodes"
)

// BenchmarkQuiet counts what ten healthy services cause: restarts, events of the cluster, and lines
// in the journals of all nodes. Each unit has an obsolete setting, of which systemd warns whenever
// it reads the file. An iteration lasts a minute, so use -benchtime 10x.
func BenchmarkQuiet(b *testing.B) {
	c := start(b, 3)
	first := c.Hosts[0]
	for i := range 10 {
		name, port := fmt.Sprint("web", i), uint16(8000+i)
		c.webUnit(b, name, port, "[Unit]\nWants="+name+"-worker.service\n[Service]\nRestart=always\nStandardOutput=syslog\nExecStart=%s\n")
		c.addUnit(b, name+"-worker", "[Service]\nStandardOutput=syslog\nExecStart=sleep infinity\n")
		c.addGroup(b, c.Hosts[i%3], name, "Generic Service", fmt.Sprintf("ServiceName=%s HealthCheck=http://127.0.0.1:%d/etc/hostname", name, port))
		first.Must(b, "clusctl group online --wait "+name)
	}
	c.awaitWell(b)
	nodes.Sleep(b.Context(), 15*time.Second) // the first polls order the units before clusd
	look := func() (processes, journals string) {
		for _, m := range c.Hosts {
			processes += m.Must(b, "systemctl show --value -p MainPID 'web*'")
			journals += m.Must(b, "journalctl --quiet --no-pager --cursor-file=/run/cursor --output=with-unit | grep -v ' ssh.service\\[' || true")
		}
		return processes, journals
	}
	const events = "clusctl history | wc -l"
	eventsBefore := first.Must(b, events)
	before, setUp := look()
	if !strings.Contains(setUp, "syslog is obsolete") {
		b.Fatalf("the journals lack systemd's warning, so they would show no later one:\n%s", setUp)
	}
	for b.Loop() {
		nodes.Sleep(b.Context(), time.Minute)
	}
	after, lines := look()
	if eventsAfter := first.Must(b, events); after != before || eventsAfter != eventsBefore {
		b.Errorf("the processes were %q, and are %q; the history is\n%s", before, after, first.Must(b, "clusctl history"))
	}
	b.Log(lines)
	b.ReportMetric(float64(strings.Count(lines, "\n")), "lines")
	b.ReportMetric(0, "ns/op")
}
