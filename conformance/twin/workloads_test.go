//go:build system || long

package twin

import (
	"fmt"
	"net/netip"
	"strings"

	"clusd/conformance/nodes"
)

// workload is a service with its own group and address. Its twin is the unit of the same name.
type workload struct {
	name string
	port uint16
	// process begins the command line of each process that serves. Arguments end with a zero byte.
	process      string
	kind         string // the resource type
	properties   string // ADDRESS stands for the group's address
	selfStarting bool   // see episode
}

// httpd returns the process of testdata/serve.
func httpd(port int) string { return fmt.Sprintf("/bin/busybox\x00httpd\x00-f\x00-p\x00%d\x00", port) }

const mariadbPort = 3306

// workloads have the settings of the guides. The exceptions are worker, whose unit asks for restarts
// by itself, and restarting, which has the restart policy that the guide for Compose warns of.
var workloads = []workload{
	{
		name: "nginx", port: 80, process: "nginx: ", kind: "Generic Service",
		properties: `ServiceName: nginx, AllowSuspend: 1, KeepTrying: 1, HealthCheck: "http://ADDRESS/"`,
	},
	{
		name: "mariadb", port: mariadbPort, process: "/usr/sbin/mariadbd\x00--port=3306\x00", kind: "Generic Service",
		properties: `ServiceName: mariadb, KeepTrying: 1, HealthCheck: "3306"`,
	},
	{
		name: "script", port: 8001, process: httpd(8001), kind: "Generic Script",
		properties: `ScriptFilepath: /opt/app/script, KeepTrying: 1`,
	},
	{
		name: "container", port: 8002, process: httpd(8002), kind: "Container",
		properties: `Name: app, Image: localhost/app, Command: [/opt/app/serve, "8002"], Options: ["--publish=ADDRESS:8002:8002"]` +
			`, KeepTrying: 1, HealthCheck: "ADDRESS:8002"`,
	},
	{
		name: "worker", port: 8003, process: httpd(8003), kind: "Generic Service",
		properties: `ServiceName: worker`,
	},
	{
		name: "compose", port: 8004, process: httpd(8004), kind: "Generic Service",
		properties: `ServiceName: compose, KeepTrying: 1, HealthCheck: "http://127.0.0.1:8004/"`,
	},
	{
		name: "restarting", port: 8005, process: httpd(8005), kind: "Generic Service", selfStarting: true,
		properties: `ServiceName: restarting, KeepTrying: 1, HealthCheck: "http://127.0.0.1:8005/"`,
	},
}

// units are the workloads that are units on the nodes too.
const units = "nginx mariadb worker compose restarting"

// address returns the floating address of the workload with an index.
func address(index int) netip.Prefix { return nodes.Free(0, 100+index) }

// manifest returns the groups of all workloads.
func manifest() string {
	text := "groups:\n"
	for i, w := range workloads {
		text += fmt.Sprintf(`  - name: %[1]s
    state: online
    resources:
      - {name: %[1]s-address, type: IP Address, properties: {Address: %[2]s}}
      - {name: %[1]s, type: %[3]s, properties: {%[4]s}, dependsOn: [%[1]s-address]}
`, w.name, address(i), w.kind, strings.ReplaceAll(w.properties, "ADDRESS", address(i).Addr().String()))
	}
	return text
}
