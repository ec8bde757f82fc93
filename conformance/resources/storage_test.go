//go:build system || long

package resources

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"clusd/conformance/nodes"
	"clusd/opnums/client"
)

// sharedDisk creates a file system image that all nodes can use as a shared disk. It also returns a
// path for the mount point.
func sharedDisk(t *testing.T, kind string) (image, point string) {
	t.Helper()
	dir := sharedDir(t)
	image, point = filepath.Join(dir, "image"), filepath.Join(dir, "mnt")
	script := fmt.Sprintf("truncate -s 128M %s && mkfs.%s -q %[1]s", image, kind)
	if err := nodes.Command("", "sh", "-ec", script); err != nil {
		t.Fatal(err)
	}
	return image, point
}

// attached counts the loop devices of a file, on all nodes together.
func attached(image string) int {
	n := 0
	all, _ := os.ReadDir("/sys/block") // called in a tight loop; a glob costs ten times as much
	for _, d := range all {
		if b, err := os.ReadFile("/sys/block/" + d.Name() + "/loop/backing_file"); err == nil && strings.TrimSpace(string(b)) == image {
			n++
		}
	}
	return n
}

// watchDisk polls how many nodes have attached the disk. The returned function stops that, and
// fails the test unless the maximum was one.
func watchDisk(t *testing.T, image string) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	peak, seen := 0, 0
	wg.Go(func() {
		for ctx.Err() == nil {
			n := attached(image)
			peak = max(peak, n)
			seen += min(n, 1)
			time.Sleep(time.Millisecond)
		}
	})
	return func() {
		cancel()
		wg.Wait()
		if peak != 1 || seen == 0 {
			t.Errorf("at most %d nodes had the disk at a time, and it was seen %d times", peak, seen)
		}
	}
}

// mountedOn reports whether a node has something mounted at a place.
func mountedOn(n *nodes.Node, point string) bool {
	b, _ := os.ReadFile(fmt.Sprintf("/proc/%d/mountinfo", n.Process())) // clusd may have exited
	return strings.Contains(string(b), " "+point+" ")
}

// sharePermissions runs Samba's sharesec for the share "data" of a file server. All nodes keep the
// server's files in the same directory.
func sharePermissions(t *testing.T, c *nodes.Cluster, server, option string) string {
	t.Helper()
	var id string
	err := c.Do(func(cl *client.Client) error {
		return cl.With(client.Resources, server, func(o *client.Object) (err error) {
			id, err = o.ID()
			return err
		})
	})
	if err != nil {
		t.Fatal(err)
	}
	out, err := nodes.Output("", "sharesec", "-s", "/run/clusd-fileserver/"+id+"/smb.conf", "data", option)
	if err != nil {
		t.Fatal(err, out)
	}
	return strings.TrimSpace(out)
}

// A file server with an address, a disk and a share serves on every node. Permissions that were set
// just before a move apply on the next node. The disk is never attached to two nodes.
func TestFileServer(t *testing.T) {
	image, point := sharedDisk(t, "ext4")
	c := nodes.Start(t, nodes.Options{OwnMounts: true})
	seen := nodes.Record(t, c.Network)
	address := nodes.Free(0, 110)
	c.Group(t, "Files",
		ipv4("Files IP", address),
		nodes.Resource{Name: "Files Name", Type: "Network Name", Properties: []string{"Name=FILES"}, DependsOn: []string{"Files IP"}},
		nodes.Resource{Name: "Files Disk", Type: "Physical Disk", Properties: []string{"Device=" + image, "MountPoint=" + point}},
		nodes.Resource{Name: "Files Server", Type: "File Server", DependsOn: []string{"Files Name", "Files IP", "Files Disk"}},
		nodes.Resource{
			Name: "Files Share", Type: "File Share", DependsOn: []string{"Files Server", "Files Disk"},
			Properties: []string{"ShareName=data", "Path=" + point, "GuestAccess=1", "ReadOnly=1"},
		},
	)
	c.OnlineGroup(t, "Files")
	owner := c.WaitOnline(t, "Files", nil)
	stop := watchDisk(t, image)
	text := fmt.Sprintf("/proc/%d/root%s/file", owner.Process(), point)
	if err := os.WriteFile(text, []byte("served\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	served := func() {
		t.Helper()
		nodes.Wait(t, func() error {
			return c.Network.Do(func() error {
				out, err := nodes.Output("", "smbclient", "-N", "-t", "10", "//"+address.Addr().String()+"/data", "-c", "get file -")
				if err == nil && !strings.Contains(out, "served") {
					err = errors.New(out)
				}
				return err
			})
		})
	}
	served()
	var permissions string
	kept := func() {
		t.Helper()
		masks := strings.NewReplacer(";FA;", ";0x001f01ff;", ";0x1200a9;", ";0x001200a9;") // Samba 4.22 abbreviates them
		if got := masks.Replace(sharePermissions(t, c, "Files Server", "--viewsddl")); got != permissions {
			t.Errorf("permissions %s, want %s", got, permissions)
		}
	}
	for i, to := range c.Nodes {
		if to == owner {
			continue
		}
		permissions = fmt.Sprintf("D:(A;;0x001200a9;;;WD)(A;;0x001f01ff;;;S-1-22-1-%d)", i+1)
		sharePermissions(t, c, "Files Server", "--setsddl="+permissions)
		c.Move(t, "Files", to)
		was := owner
		owner = c.WaitOnline(t, "Files", to)
		if mountedOn(was, point) || !mountedOn(owner, point) {
			t.Errorf("mounted on %s: %v, on %s: %v", was, mountedOn(was, point), owner, mountedOn(owner, point))
		}
		served()
		kept()
	}
	if err := owner.Crash(); err != nil {
		t.Fatal(err)
	}
	c.WaitGroup(t, "Files", "Offline") // without fencing, the node might still write to the disk
	for _, n := range c.Nodes {        // applying a manifest must not override that
		if n == owner {
			continue
		}
		out, err := nodes.Output("groups: [{name: Files, state: online}]", "ip", "netns", "exec", n.Host.Namespace, "env", "CLUSCTL_HOST="+n.Host.Address(0).Addr().String(),
			"CLUSCTL_USER="+nodes.User, "CLUSCTL_PASSWORD="+nodes.Password, clusctl(), "apply", "-f", "-", "--yes")
		if err != nil || !strings.Contains(out, "leave group") {
			t.Errorf("%v\n%s", err, out)
		}
	}
	c.OnlineGroup(t, "Files") // an explicit request does override it
	owner = c.WaitElsewhere(t, "Files", owner)
	served()
	kept()
	c.OfflineGroup(t, "Files")
	c.WaitGroup(t, "Files", "Offline")
	stop()
	if mountedOn(owner, point) {
		t.Errorf("%s still has the disk mounted", owner)
	}
	if arrivals := seen.Check(t, address.Addr()); arrivals < len(c.Nodes)+1 {
		t.Errorf("the address of the server was seen on hosts %d times only", arrivals)
	}
}

// OCF agents run on their group's owner and on no other node.
func TestAgents(t *testing.T) {
	image, point := sharedDisk(t, "btrfs")
	agents := sharedDir(t) // only two agents, to avoid reading the meta-data of a hundred
	if err := nodes.Command("", "cp", "--parents", "-t", agents, "/usr/lib/ocf/resource.d/heartbeat/IPaddr2", "/usr/lib/ocf/resource.d/heartbeat/Filesystem"); err != nil {
		t.Fatal(err)
	}
	c := nodes.Start(t, nodes.Options{OwnMounts: true, Config: "resources:\n  ocf_dir: " + agents + "/usr/lib/ocf/resource.d\n"})
	seen := nodes.Record(t, c.Network)
	address := nodes.Free(0, 111)
	nodes.Wait(t, func() error { // until the nodes have reported their agents
		return c.Do(func(cl *client.Client) error {
			return ignoreExists(cl.CreateGroup("Agents", 0), cl.CreateResource("Agents", "Address", "ocf:heartbeat:IPaddr2"))
		})
	})
	c.Group(t, "Agents",
		nodes.Resource{Name: "Address", Type: "ocf:heartbeat:IPaddr2", Properties: []string{
			"ip=" + address.Addr().String(), "cidr_netmask=24", "nic=eth0",
		}},
		nodes.Resource{Name: "Disk", Type: "ocf:heartbeat:Filesystem", Properties: []string{
			"device=" + image, "directory=" + point, "fstype=btrfs", "options=loop",
		}},
	)
	if err := os.Mkdir(point, 0o755); err != nil {
		t.Fatal(err)
	}
	c.OnlineGroup(t, "Agents")
	owner := c.WaitOnline(t, "Agents", nil)
	stop := watchDisk(t, image)
	for _, to := range c.Nodes {
		if to != owner {
			c.Move(t, "Agents", to)
			owner = c.WaitOnline(t, "Agents", to)
		}
		for _, n := range c.Nodes {
			has, err := n.Host.Has(address.Addr())
			if err != nil || has != (n == owner) || mountedOn(n, point) != (n == owner) {
				t.Errorf("%s, while %s has the group: address %v %v, disk %v", n, owner, has, err, mountedOn(n, point))
			}
		}
	}
	c.OfflineGroup(t, "Agents")
	c.WaitGroup(t, "Agents", "Offline")
	stop()
	if arrivals := seen.Check(t, address.Addr()); arrivals < len(c.Nodes) {
		t.Errorf("the address of the agent was seen on hosts %d times only", arrivals)
	}
}

// ignoreExists returns the first error other than ERROR_OBJECT_ALREADY_EXISTS.
func ignoreExists(errs ...error) error {
	for _, err := range errs {
		if s := client.Status(0); err != nil && (!errors.As(err, &s) || s != 5010) {
			return err
		}
	}
	return nil
}
