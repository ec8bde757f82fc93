//go:build long

package systemd

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"clusd/conformance/nodes"
)

// quickScript runs a web server, as a Generic Script or as an OCF agent. %d is the port.
const quickScript = `#!/bin/sh
server='/bin/busybox httpd -p %d'
case $1 in
online | start) $server ;;
isalive) pgrep -xf "$server" ;;
monitor) pgrep -xf "$server" || exit 7 ;;
offline | stop) pkill -xf "$server" || true ;;
meta-data) echo '<resource-agent name="quick"><version>1.0</version><parameters/><actions><action name="start" timeout="20s"/>
<action name="stop" timeout="20s"/><action name="monitor" timeout="20s" interval="10s"/></actions></resource-agent>' ;;
*) exit 3 ;;
esac
`

// BenchmarkTakeover measures the time from the power cut of a follower until a client gets an answer
// from another node. The cluster has seen one orderly stop of each resource. The program is the
// peer, because no takeover waits for one. Use -benchtime 1x.
func BenchmarkTakeover(b *testing.B) {
	c := start(b, 3)
	lost := c.Hosts[2]
	c.webUnit(b, "plain", 8022, "[Service]\nExecStart=%s\n")
	for _, m := range c.Hosts {
		m.Must(b, "mkdir -p /usr/lib/ocf/resource.d/tests")
		m.WriteFile(b, "/etc/quick", fmt.Sprintf(quickScript, 8023))
		m.WriteFile(b, "/usr/lib/ocf/resource.d/tests/quick", fmt.Sprintf(quickScript, 8024))
		m.Must(b, "chmod +x /etc/quick /usr/lib/ocf/resource.d/tests/quick")
	}
	for _, m := range c.Hosts { // each node finds the agent at its own next scan
		lost.Await(b, "clusctl type owners ocf:tests:quick", "(?i)"+m.Name)
	}
	c.addGroup(b, lost, "program", "Generic Application", "'CommandLine=/bin/busybox httpd -f -p 8021'")
	c.addGroup(b, lost, "service", "Generic Service", "ServiceName=plain")
	c.addGroup(b, lost, "script", "Generic Script", "ScriptFilepath=/etc/quick")
	c.addGroup(b, lost, "agent", "ocf:tests:quick", "")
	ports := map[string]uint16{"program": 8021, "service": 8022, "script": 8023, "agent": 8024}
	for group := range ports {
		lost.Must(b, fmt.Sprintf("for verb in online 'offline --yes' online; do clusctl group $verb %s --wait; done", group))
	}
	c.awaitWell(b)
	for group, port := range ports {
		for _, m := range c.Hosts {
			if serves := c.serves(m, service{port: port, request: httpRequest}); serves != (m == lost) {
				b.Fatalf("the %s must answer only on %s; on %s: %t\n%s", group, lost.Name, m.Name, serves, lost.Must(b, "clusctl status; clusctl history"))
			}
		}
	}

	must(b, lost.CutPower())
	cut := time.Now()
	var mu sync.Mutex
	var clients sync.WaitGroup
	for group, port := range ports {
		clients.Go(func() {
			serves := func(m *nodes.Machine) bool { return c.serves(m, service{port: port, request: httpRequest}) }
			for !slices.ContainsFunc(c.Hosts[:2], serves) {
				if time.Since(cut) > nodes.Patience {
					b.Errorf("the %s has not moved", group)
					return
				}
				time.Sleep(20 * time.Millisecond)
			}
			mu.Lock()
			defer mu.Unlock()
			b.ReportMetric(time.Since(cut).Seconds(), "s/"+group)
		})
	}
	clients.Wait()
	b.ReportMetric(0, "ns/op")
}
