//go:build system || long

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

// sharedDir creates a directory that all nodes and all users can read.
func sharedDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp(nodes.Dir(), "all") //nolint:usetesting // Sweep removes it after a killed run
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	return dir
}

// everyNodeHas waits until all nodes have reported that they support a resource type.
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

// exclusive is a resource that must run on one node at a time. One of the other fields says how the
// test finds where it runs.
type exclusive struct {
	nodes.Resource // the name and the group default to the type's name

	lock       string // the name of a copy of testdata/holder, which holds a lock
	file, text string // a file below /proc/PID of the node, and a text to find in it
	host       string // the name that its node registers in DNS
}

// on reports whether the resource's file shows it on the host.
func (e exclusive) on(h *nodes.Host) bool { return present(h, []exclusive{e})[e.Type] }

// present reports, by type, which resources their files show on the host. It reads each file once.
func present(h *nodes.Host, all []exclusive) map[string]bool {
	pids, _ := os.ReadFile(filepath.Join(h.Group, "cgroup.procs")) // empty if the node is off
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

// watch fails the test if a resource is on two nodes. It polls until the returned function is
// called.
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
				has := present(n.Host, all)
				for _, e := range all {
					before := on[e.Type]
					switch {
					case !has[e.Type]:
					case before != nil && e.on(before): // the first node still has it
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

// A resource of each type moves and fails over, and is never on two nodes. The suite systemd tests
// containers.
func TestNeverTwice(t *testing.T) {
	dir := sharedDir(t)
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
	for _, path := range []string{"bin/virsh", "init.d/service", "ocf/test/agent"} {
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
		Threshold: 120, // agents stop slowly on a busy machine, and there is no fencing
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
		{Resource: nodes.Resource{Type: "File Share Witness", Properties: []string{"SharePath=" + dir}}}, // it runs nothing
		{Resource: nodes.Resource{Type: "Distributed Network Name", Properties: append(dns, "DnsName=all")}, host: "all"},
		{Resource: files(ipv4("IP Address", ip)), file: "net/fib_trie", text: ip.Addr().String()},
		{Resource: files(nodes.Resource{Type: "Network Name", Properties: append(dns, "Name=FILES")}, "IP Address"), host: "files"},
		{Resource: files(nodes.Resource{Type: "File Server"}, "Network Name", "IP Address"), file: "net/tcp", text: ":01BD 00000000:0000 0A"},
		{
			Resource: files(nodes.Resource{Type: "File Share", Properties: []string{"ShareName=everything", "Path=" + dir}}, "File Server"),
			file:     "root/run/clusd-fileserver/*/state/registry.tdb", text: "EVERYTHING",
		},
	}
	owners := map[string][]*nodes.Node{} // the successive owners of each group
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
	// recordOwners waits for each group and records its owner.
	recordOwners := func(how string, wait func(group string) *nodes.Node) {
		t.Helper()
		for group, on := range owners {
			owners[group] = slices.Compact(append(on, wait(group)))
		}
		for _, e := range all {
			on := owners[e.Group]
			t.Logf("%s: %s is on %s", how, e.Type, on[len(on)-1])
			if e.file != "" && !e.on(on[len(on)-1].Host) {
				t.Errorf("%s is online on %s, but the test does not find it there", e.Type, on[len(on)-1])
			}
			nodes.Wait(t, func() error { // killing a process before it holds its lock proves nothing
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
	recordOwners("first", func(group string) *nodes.Node { return c.WaitOnline(t, group, c.Nodes[0]) })
	for i := range soak.Rounds(t, 1, 20) {
		to := c.Nodes[(i+1)%len(c.Nodes)]
		for group := range owners {
			c.Move(t, group, to)
		}
		recordOwners("move", func(group string) *nodes.Node { return c.WaitOnline(t, group, to) })
		if err := to.Kill(); err != nil { // the resources run until the guardian stops them
			t.Fatal(err)
		}
		recordOwners("kill -9 of clusd", func(group string) *nodes.Node { return c.WaitElsewhere(t, group, to) })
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
