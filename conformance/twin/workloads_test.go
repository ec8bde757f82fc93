//go:build system || long

package twin

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"clusd/conformance/nodes"
)

// workload is a service with its own group and address. Its twin is the unit of the same name.
type workload struct {
	name string
	port uint16
	// process begins the command line of each process that serves. Arguments end with a zero byte.
	process string
	// worker begins the command line of a process in another unit that belongs to the service.
	worker string
	// mount is a mount point that belongs to the service.
	mount string
	// onDemand means that a socket starts the process, which exits after a second without a client.
	onDemand bool
	// request is what a client sends, and reply matches the first line of the answer. The default
	// is HTTP.
	request, reply string

	kind         string // the resource type
	properties   string // ADDRESS stands for the group's address
	selfStarting bool   // see episode
}

// httpd returns the process of testdata/serve.
func httpd(port int) string { return fmt.Sprintf("/bin/busybox\x00httpd\x00-f\x00-p\x00%d\x00", port) }

// proxy returns the process of a service that testdata/install starts on demand.
func proxy(name string) string { return name + "-proxy\x00" }

// workloads have the settings of the guides. The exceptions are worker and redis, whose units ask
// for restarts by themselves, and restarting, which has the restart policy that the guide for
// Compose warns of. The name redis is an alias, which exists only while redis-server is enabled.
var workloads = []workload{
	{
		name: "nginx", port: 80, process: "nginx: ", kind: "Generic Service",
		properties: `ServiceName: nginx, AllowSuspend: 1, KeepTrying: 1, HealthCheck: "http://ADDRESS/"`,
	},
	{
		name: "mariadb", port: 3306, process: "/usr/sbin/mariadbd\x00--port=3306\x00", kind: "Generic Service",
		properties: `ServiceName: mariadb, KeepTrying: 1, HealthCheck: "3306"`, reply: ".",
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
	{
		name: "app", port: 8006, process: httpd(8006), kind: "Generic Service",
		properties: `ServiceName: app, KeepTrying: 1`, worker: httpd(8106), mount: "/srv/app",
	},
	{
		name: "redis", port: 6379, process: "/usr/bin/redis-server", kind: "Generic Service",
		properties: `ServiceName: redis`, request: "PING\r\n", reply: `^\+PONG`,
	},
	{
		name: "postfix", port: 25, process: "/usr/lib/postfix/sbin/master\x00", kind: "Generic Service",
		properties: `ServiceName: postfix, KeepTrying: 1`, reply: "^220 ",
	},
	{
		name: "idle", port: 8007, process: proxy("idle"), kind: "Generic Service",
		properties: `ServiceName: idle`, onDemand: true,
	},
	{
		name: "socket", port: 8008, process: proxy("socket"), kind: "Generic Service",
		properties: `ServiceName: socket.socket`, onDemand: true,
	},
}

const (
	// services are the workloads that are services on the nodes too, under their real names.
	services = "nginx mariadb worker compose restarting app redis-server postfix"
	// units are what an administrator enables and restarts.
	units = services + " idle.socket socket.socket"
)

// find returns the workload with a name.
func find(name string) (workload, bool) {
	i := slices.IndexFunc(workloads, func(w workload) bool { return w.name == name })
	if i < 0 {
		return workload{}, false
	}
	return workloads[i], true
}

// unit returns the unit that an administrator restarts on the twin.
func (w workload) unit() string {
	switch {
	case w.onDemand:
		return w.name + ".socket"
	case w.name == "redis":
		return "redis-server"
	}
	return w.name
}

// parts returns the names of the parts that must be wherever the workload runs.
func (w workload) parts() (names []string) {
	if w.worker != "" {
		names = append(names, workerPart)
	}
	if w.mount != "" {
		names = append(names, mountPart)
	}
	return names
}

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
