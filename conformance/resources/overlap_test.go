package resources

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"clusd/conformance/nodes"
	"clusd/conformance/soak"
	"clusd/opnums/client"
)

// everywhere makes a directory that all nodes see, and all users.
func everywhere(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp(nodes.Dir(), "all") //nolint:usetesting // it is found and removed when the test was killed
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	return dir
}

// everyNodeHas waits until all nodes have told that they have a type.
func everyNodeHas(t *testing.T, c *nodes.Cluster, kind string) {
	t.Helper()
	nodes.Wait(t, func() error {
		return c.Do(func(cl *client.Client) error {
			owners, err := cl.TypeOwners(kind)
			if err == nil && len(owners) != len(c.Nodes) {
				err = fmt.Errorf("%s is on %q", kind, owners)
			}
			return err
		})
	})
}

// exclusive is a resource that may be on one node at a time, and how a recorder knows where it is.
type exclusive struct {
	nodes.Resource // by default with the name of its type, and in a group of that name

	lock       string // which its process holds: the name of a copy of testdata/holder
	file, text string // or a file below /proc/PID of the node's processes, and what it says of the resource
	host       string // or the name that its node registers in DNS
}

// on looks whether a node has what a file tells of.
func (e exclusive) on(h *nodes.Host) bool { return look(h, []exclusive{e})[e.Type] }

// look tells of which resources a node has what their files tell of. It reads each file once.
func look(h *nodes.Host, all []exclusive) map[string]bool {
	pids, _ := os.ReadFile(filepath.Join(h.Group, "cgroup.procs")) // none when it is off
	pid, _, _ := strings.Cut(string(pids), "\n")
	has, texts := map[string]bool{}, map[string][]string{}
	for _, e := range all {
		if pid == "" || e.file == "" {
			continue
		}
		if _, read := texts[e.file]; !read {
			texts[e.file] = nil
			files, _ := filepath.Glob("/proc/" + pid + "/" + e.file)
			for _, f := range files {
				if b, err := os.ReadFile(f); err == nil {
					texts[e.file] = append(texts[e.file], string(b))
				}
			}
		}
		has[e.Type] = slices.ContainsFunc(texts[e.file], func(text string) bool { return strings.Contains(text, e.text) })
	}
	return has
}

// watch looks all the time whether two nodes have the same, until the function that it returns is called.
func watch(t *testing.T, c *nodes.Cluster, all []exclusive) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() {
		tick := time.NewTicker(10 * time.Millisecond)
		defer tick.Stop()
		for ; ctx.Err() == nil; <-tick.C {
			on := map[string]*nodes.Host{}
			for _, n := range c.Nodes {
				has := look(n.Host, all)
				for _, e := range all {
					before := on[e.Type]
					switch {
					case !has[e.Type]:
					case before != nil && e.on(before): // still, after another one had it
						t.Errorf("%s is on %s and %s", e.Type, before.Namespace, n.Host.Namespace)
						return
					default:
						on[e.Type] = n.Host
					}
				}
			}
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}

// A resource of each type moves and fails over, and is never on two nodes.
func TestNeverTwice(t *testing.T) {
	dir := everywhere(t)
	text, err := os.ReadFile("testdata/holder")
	if err != nil {
		t.Fatal(err)
	}
	holder := func(path string) string {
		at := filepath.Join(dir, path)
		script := fmt.Sprintf("#!/bin/sh\ndir=%s\n%s", dir, text)
		if err := errors.Join(os.MkdirAll(filepath.Dir(at), 0o755), os.WriteFile(at, []byte(script), 0o755)); err != nil {
			t.Fatal(err)
		}
		return at
	}
	for _, path := range []string{"bin/virsh", "bin/podman", "init.d/service", "ocf/test/agent"} {
		holder(path)
	}
	script := fmt.Sprintf(`cd %s
mkdir -p own ocf/heartbeat
cp /usr/lib/ocf/resource.d/heartbeat/IPaddr2 /usr/lib/ocf/resource.d/heartbeat/Filesystem ocf/heartbeat
go build -C "$OLDPWD" -o $PWD/types/beacon clusd/resmon/sdk/example
truncate -s 128M pool1 pool2
mkfs.btrfs -q pool1 pool2`, dir)
	if err := nodes.Command("", "sh", "-ec", script); err != nil {
		t.Fatal(err)
	}
	disk, diskAt := sharedDisk(t, "ext4")
	agentDisk, agentDiskAt := sharedDisk(t, "ext4")
	if err := os.Mkdir(agentDiskAt, 0o755); err != nil {
		t.Fatal(err)
	}

	c := nodes.Start(t, nodes.Options{
		Config: fmt.Sprintf("resources:\n  ocf_dir: %s/ocf\n  types_dir: %[1]s/types\n", dir), OwnMounts: true,
		Threshold: 120, // agents are slow to stop on a busy machine, and nothing fences the node that is late
		Furnish: fmt.Sprintf(`mount -t tmpfs run /run
mount -t tmpfs exports /var/lib/nfs
mount -t tmpfs nfs /proc/fs && mkdir /proc/fs/nfsd && echo 8 >/proc/fs/nfsd/threads
mount -t tmpfs own %[1]s/own
mount -t overlay -o lowerdir=%[1]s/bin:/usr/bin programs /usr/bin
mount -t overlay -o lowerdir=%[1]s/init.d:/etc/init.d services /etc/init.d`, dir),
	})
	b := startBind(t, c)
	dns := []string{"DnsZone=example.test", "DnsServer=" + b.addr, "DnsKeyFile=" + b.key}
	ip, agentIP := nodes.Free(0, 160), nodes.Free(0, 161)
	files := func(r nodes.Resource, on ...string) nodes.Resource {
		r.Group, r.DependsOn = "Files", on
		return r
	}
	all := []exclusive{
		{Resource: nodes.Resource{Type: "Generic Application", Properties: []string{"CommandLine=" + holder("application")}}, lock: "application"},
		{Resource: nodes.Resource{Type: "Generic Script", Properties: []string{"ScriptFilepath=" + holder("script")}}, lock: "script"},
		{Resource: nodes.Resource{Type: "Generic Service", Properties: []string{"ServiceName=service"}}, lock: "service"},
		{Resource: nodes.Resource{Type: "ocf:test:agent"}, lock: "agent"},
		{Resource: nodes.Resource{Type: "Virtual Machine", Properties: []string{"Domain=guest"}}, lock: "virsh"},
		{Resource: nodes.Resource{Type: "Container", Properties: []string{"Name=guest", "Image=any"}}, lock: "podman"},
		{Resource: nodes.Resource{Type: "Example Beacon", Properties: []string{"Path=" + dir + "/own/beacon"}}, file: "root" + dir + "/own/beacon"},
		{Resource: nodes.Resource{Type: "Physical Disk", Properties: []string{"Device=" + disk, "MountPoint=" + diskAt}}, file: "mountinfo", text: diskAt},
		{Resource: nodes.Resource{Type: "Storage Pool", Properties: []string{
			fmt.Sprintf("Devices=%s/pool1,%[1]s/pool2", dir), "MountPoint=" + dir + "/pool",
		}}, file: "mountinfo", text: dir + "/pool "},
		{Resource: nodes.Resource{Type: "ocf:heartbeat:IPaddr2", Properties: []string{
			"ip=" + agentIP.Addr().String(), "cidr_netmask=24", "nic=eth0",
		}}, file: "net/fib_trie", text: agentIP.Addr().String()},
		{Resource: nodes.Resource{Type: "ocf:heartbeat:Filesystem", Properties: []string{
			"device=" + agentDisk, "directory=" + agentDiskAt, "fstype=ext4", "options=loop",
		}}, file: "mountinfo", text: agentDiskAt},
		{Resource: nodes.Resource{Type: "NFS Share", Properties: []string{"Path=" + dir}}, file: "root/var/lib/nfs/etab", text: dir},
		{Resource: nodes.Resource{Type: "File Share Witness", Properties: []string{"SharePath=" + dir}}}, // nothing of it runs
		{Resource: nodes.Resource{Type: "Distributed Network Name", Properties: append(dns, "DnsName=all")}, host: "all"},
		{Resource: files(ipv4("IP Address", ip)), file: "net/fib_trie", text: ip.Addr().String()},
		{Resource: files(nodes.Resource{Type: "Network Name", Properties: append(dns, "Name=FILES")}, "IP Address"), host: "files"},
		{Resource: files(nodes.Resource{Type: "File Server"}, "Network Name", "IP Address"), file: "net/tcp", text: ":01BD 00000000:0000 0A"},
		{
			Resource: files(nodes.Resource{Type: "File Share", Properties: []string{"ShareName=everything", "Path=" + dir}}, "File Server"),
			file:     "root/run/clusd-fileserver/*/state/registry.tdb", text: "EVERYTHING",
		},
	}
	owners := map[string][]*nodes.Node{} // of groups, each another one than before
	for i := range all {
		e := &all[i]
		e.Name = e.Type
		if e.Group == "" {
			e.Group = e.Type
		}
		owners[e.Group] = nil
		everyNodeHas(t, c, e.Type)
		c.Group(t, e.Group)
		c.Create(t, e.Resource)
	}
	defer watch(t, c, all)()
	// came notes where the groups are.
	came := func(how string, wait func(group string) *nodes.Node) {
		t.Helper()
		for group, on := range owners {
			owners[group] = slices.Compact(append(on, wait(group)))
		}
		for _, e := range all {
			on := owners[e.Group]
			t.Logf("%s: %s is on %s", how, e.Type, on[len(on)-1])
			if e.file != "" && !e.on(on[len(on)-1].Host) {
				t.Errorf("%s is online on %s, but not to be seen there", e.Type, on[len(on)-1])
			}
			nodes.Wait(t, func() error { // a process that is killed before it holds its lock would be no proof of anything
				starts, err := os.ReadFile(filepath.Join(dir, "starts"))
				n := strings.Count(string(starts), e.lock+"\n")
				if e.host != "" {
					n = len(b.senders(t, e.host))
				}
				if (e.lock != "" || e.host != "") && n < len(on) {
					err = errors.Join(err, fmt.Errorf("%s was seen to start %d times, want %d", e.Type, n, len(on)))
				}
				return err
			})
		}
	}
	for group := range owners {
		c.Move(t, group, c.Nodes[0])
		c.OnlineGroup(t, group)
	}
	came("first", func(group string) *nodes.Node { return c.WaitOnline(t, group, c.Nodes[0]) })
	for i := range soak.Rounds(t, 1, 20) {
		to := c.Nodes[(i+1)%len(c.Nodes)]
		for group := range owners {
			c.Move(t, group, to)
		}
		came("move", func(group string) *nodes.Node { return c.WaitOnline(t, group, to) })
		if err := to.Kill(); err != nil { // all else lives on, until the guardian has stopped it
			t.Fatal(err)
		}
		came("kill -9 of clusd", func(group string) *nodes.Node { return c.WaitElsewhere(t, group, to) })
		if err := to.Restart(); err != nil {
			t.Fatal(err)
		}
		c.WaitActive(t)
	}
	if text, err := os.ReadFile(filepath.Join(dir, "overlaps")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("ran on two nodes: %s %v", text, err)
	}
	for _, e := range all {
		if e.host == "" {
			continue
		}
		var want []string
		for _, n := range owners[e.Group] {
			want = append(want, n.Host.Address(0).Addr().String())
		}
		if got := b.senders(t, e.host); !slices.Equal(got, want) {
			t.Errorf("%s was registered by %v, and was on %v", e.Type, got, want)
		}
	}
}
