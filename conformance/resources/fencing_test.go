//go:build system || long

package resources

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"clusd/conformance/nodes"
	"clusd/internal/testkit/need"
	"clusd/opnums/client"
)

const (
	bmcPassword   = "right-bmc-word"
	wrongPassword = "wrong-bmc-word"
)

// The files of ipmi_sim. The chassis script kills the processes of a namespace at power-off, and
// logs each switching.
const (
	bmcConfig = `name "bmc"
set_working_mc 0x20
startlan 1
addr %s %d
priv_limit admin
allowed_auths_user md5
allowed_auths_admin md5
guid 0123456789abcdef0123456789abcdef
endlan
chassis_control "%s/chassis"
user 2 true "admin" "%s" admin 10 md5
`
	bmcCommands = "mc_setbmc 0x20\nmc_add 0x20 0 no-device-sdrs 0x23 9 8 0x9f 0x1291 0xf02\nmc_enable 0x20\n"
	bmcChassis  = `#!/bin/sh
cd %s
case "$*" in
"get power") [ "$(tail -n 1 switched)" = off ] && echo power:0 || echo power:1 ;;
"set power 1") echo on >>switched ;;
"set power 0")
	while pids=$(ip netns pids %s) && [ -n "$pids" ]; do kill -STOP $pids; kill -KILL $pids; done 2>/dev/null
	echo off >>switched ;;
esac
`
)

// bmc is a simulated management controller of a node. It listens in the clients' namespace.
type bmc struct {
	dir    string
	device nodes.Resource
}

func startBMC(t *testing.T, c *nodes.Cluster, n *nodes.Node) *bmc {
	t.Helper()
	dir, address, port := t.TempDir(), nodes.ClientAddress(0), 6230+n.Index
	for name, text := range map[string]string{
		"lan.conf": fmt.Sprintf(bmcConfig, address, port, dir, bmcPassword), "commands": bmcCommands,
		"chassis": fmt.Sprintf(bmcChassis, dir, n.Host.Namespace), "switched": "",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.CommandContext(t.Context(), "ipmi_sim", "-n", "-c", dir+"/lan.conf", "-f", dir+"/commands", "-s", dir)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := c.Network.Do(cmd.Start); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // the context has killed it
	return &bmc{dir, nodes.Resource{Name: "BMC " + n.Name, Type: "stonith:fence_ipmilan", Properties: []string{
		"Plugs=" + n.Name, "ip=" + address.String(), fmt.Sprint("ipport=", port), "username=admin", "password=" + bmcPassword, "power_wait=0",
	}}}
}

// switched returns what the controller has done so far, such as "off on".
func (b *bmc) switched() string {
	text, _ := os.ReadFile(filepath.Join(b.dir, "switched"))
	return strings.Join(strings.Fields(string(text)), " ")
}

func (b *bmc) await(t *testing.T, want string) {
	t.Helper()
	nodes.Wait(t, func() error { return wantText(b.switched(), want) })
}

func wantText(got, want string) error {
	if !strings.Contains(got, want) {
		return fmt.Errorf("want %q in %q", want, got)
	}
	return nil
}

// clusctlLine runs clusctl on a node, and returns its output as one line.
func clusctlLine(n *nodes.Node, args ...string) (string, error) {
	cmd := exec.Command("ip", append([]string{"netns", "exec", n.Host.Namespace, clusctl()}, args...)...)
	cmd.Env = append(os.Environ(), "CLUSCTL_HOST="+n.Address(), "CLUSCTL_USER="+nodes.User, "CLUSCTL_PASSWORD="+nodes.Password)
	out, err := cmd.CombinedOutput()
	return strings.Join(strings.Fields(string(out)), " "), err
}

// fencedCluster is a cluster of unfenced nodes with a controller each. The victim owns the group
// Data, which has a disk, the group Waits, which has WaitForPowerOff, and the group of the devices.
type fencedCluster struct {
	*nodes.Cluster
	survivor, victim *nodes.Node
	bmcs             []*bmc
	bmc              *bmc // the victim's
}

func startFenced(t *testing.T) *fencedCluster {
	t.Helper()
	agents := sharedDir(t) // no other agent can be run
	if err := os.Symlink("/usr/sbin/fence_ipmilan", filepath.Join(agents, "fence_ipmilan")); err != nil {
		t.Fatal(err)
	}
	image, point := sharedDisk(t, "ext4")
	c := &fencedCluster{Cluster: nodes.Start(t, nodes.Options{OwnMounts: true, Config: "resources:\n  ocf_dir: \"\"\n  fence_dir: " + agents + "\n"})}
	var devices []nodes.Resource
	for _, n := range c.Nodes {
		b := startBMC(t, c.Cluster, n)
		c.bmcs, devices = append(c.bmcs, b), append(devices, b.device)
	}
	c.survivor, c.victim, c.bmc = c.Nodes[0], c.Nodes[2], c.bmcs[2]
	for i := range devices[:2] { // a minority that wrongly fenced would not even need a disk
		devices[i].Properties = append(devices[i].Properties, "FenceAlways=1")
	}
	c.Group(t, "Fencing", devices...)
	c.Group(t, "Data", nodes.Resource{Name: "Disk", Type: "Physical Disk", Properties: []string{"Device=" + image, "MountPoint=" + point}})
	c.Group(t, "Waits", nodes.Resource{Name: "Sleep", Type: "Generic Application", Properties: []string{"CommandLine=/bin/sleep 3600", "CurrentDirectory=/"}})
	if out, err := clusctlLine(c.survivor, "group", "set", "Waits", "WaitForPowerOff=1"); err != nil {
		t.Fatal(err, out)
	}
	for _, group := range []string{"Fencing", "Data", "Waits"} {
		c.Move(t, group, c.victim)
		nodes.Wait(t, func() error {
			_, owner, err := c.Owner(group)
			return errors.Join(err, wantText(fmt.Sprint(owner), c.victim.Name))
		})
		c.OnlineGroup(t, group)
		c.WaitOnline(t, group, c.victim)
	}
	return c
}

func (c *fencedCluster) setDevice(t *testing.T, device nodes.Resource, properties ...string) {
	t.Helper()
	const stored = client.Status(5024) // ERROR_RESOURCE_PROPERTIES_STORED
	if err := c.Set(device.Name, properties...); err != nil && !errors.Is(err, stored) {
		t.Fatal(err)
	}
}

func TestPowerFencing(t *testing.T) {
	need.Programs(t, "fence_ipmilan", "ipmitool", "ipmi_sim")
	c := startFenced(t)
	c.validateDevices(t)
	c.fenceLostNode(t)
	c.fenceOnRequest(t)
	c.fenceBySecondDevice(t)
	for _, b := range c.bmcs[:2] {
		if got := b.switched(); got != "" {
			t.Errorf("%s of the majority has switched %s", b.device.Name, got)
		}
	}
	c.checkPasswordsHidden(t)
}

// validateDevices has validate ask the controllers, of which one controls a machine that is off.
func (c *fencedCluster) validateDevices(t *testing.T) {
	t.Helper()
	state := filepath.Join(c.bmc.dir, "switched")
	err := os.WriteFile(state, []byte("off\n"), 0o600)
	out, failed := clusctlLine(c.survivor, "validate", "-o", "json")
	if failed == nil {
		t.Error("validate has found no error")
	}
	err = errors.Join(err, wantText(out, "reports that NODE3 is off, but the node is up"), wantText(out, "reports that NODE1 is on"))
	if err = errors.Join(err, os.WriteFile(state, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
}

// fenceLostNode partitions the victim, which can still reach all controllers. Its disk waits while
// the password is wrong, and fails over when the power is off.
func (c *fencedCluster) fenceLostNode(t *testing.T) {
	t.Helper()
	c.setDevice(t, c.bmc.device, "password="+wrongPassword)
	noIPv6 := func(n *nodes.Node) error { return n.Host.Drop("meta nfproto ipv6") } // Partition covers only IPv4
	if err := errors.Join(nodes.Each(c.Nodes, noIPv6), c.Network.Partition(c.victim.Host)); err != nil {
		t.Fatal(err)
	}
	nodes.Wait(t, func() error {
		out, _ := clusctlLine(c.survivor, "why", "Data")
		return wantText(out, "power fencing has failed: BMC NODE3: status: the agent ended with exit status 1: Failed")
	})
	if state, _, err := c.Owner("Data"); err != nil || state != "Offline" || !c.victim.Running() {
		t.Fatalf("with a wrong password the group is %s (%v), and the node runs: %v", state, err, c.victim.Running())
	}
	why, _ := clusctlLine(c.survivor, "why", "Waits")
	if err := wantText(why, "may still run Sleep: start it"); err != nil {
		t.Fatal(err)
	}
	c.setDevice(t, c.bmc.device, "password="+bmcPassword)
	c.WaitElsewhere(t, "Waits", c.victim)
	c.WaitElsewhere(t, "Data", c.victim)
	if left, err := c.victim.Host.Processes(); err != nil || len(left) > 0 {
		t.Fatalf("the disk has failed over while %v run on the lost node (%v)", left, err)
	}
	c.bmc.await(t, "off on")
	// The nodes share one kernel, so the returning node would take the loop device for its own.
	c.OfflineGroup(t, "Data")
	c.WaitGroup(t, "Data", "Offline")
	if err := errors.Join(c.victim.AwaitExit(), c.Network.Heal(), c.victim.Restart()); err != nil {
		t.Fatal(err)
	}
	c.WaitActive(t)
	if err := c.ThreeVotes(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// fenceOnRequest fences the victim while it is up. It starts again while the agent still runs, and
// must not join before the attempt has ended.
func (c *fencedCluster) fenceOnRequest(t *testing.T) {
	t.Helper()
	c.setDevice(t, c.bmc.device, "power_wait=3")
	result := make(chan error, 1)
	go func() {
		out, err := clusctlLine(c.survivor, "node", "fence", c.victim.Name, "--yes")
		result <- errors.Join(err, wantText(out, "is fenced by BMC NODE3"))
	}()
	c.bmc.await(t, "off on off")
	if err := errors.Join(c.victim.AwaitExit(), c.victim.Restart()); err != nil {
		t.Fatal(err)
	}
	nodes.Wait(t, func() error { // the list of nodes may still show the old incarnation as up
		out, err := c.victim.Clusd("", "status")
		return errors.Join(err, wantText(out, c.victim.Name+": active"))
	})
	c.WaitActive(t)
	if got := c.bmc.switched(); got != "off on off on" {
		t.Errorf("the node has joined during the attempt, after %q", got)
	}
	if err := <-result; err != nil {
		t.Error(err)
	}
}

// fenceBySecondDevice adds a device that is tried first and cannot log on. The victim's own device
// then switches it off, and leaves it off.
func (c *fencedCluster) fenceBySecondDevice(t *testing.T) {
	t.Helper()
	c.setDevice(t, c.bmc.device, "power_wait=0", "StayOff=1")
	first := c.bmc.device
	first.Name, first.Group = "Aardvark", "Fencing"
	c.Create(t, first)
	c.OnlineGroup(t, "Fencing")
	c.WaitOnline(t, "Fencing", nil)
	c.setDevice(t, first, "password="+wrongPassword)
	failed, confirmed := c.uses(t, "failed"), c.uses(t, "confirmed")
	out, err := clusctlLine(c.survivor, "node", "fence", c.victim.Name, "--yes")
	if err = errors.Join(err, wantText(out, "is fenced by BMC NODE3")); err != nil {
		t.Fatal(err)
	}
	if got := c.bmc.switched(); got != "off on off on off" {
		t.Errorf("with StayOff the controller has switched %s", got)
	}
	if f, ok := c.uses(t, "failed")-failed, c.uses(t, "confirmed")-confirmed; f != 1 || ok != 1 {
		t.Errorf("the metrics count %v failed and %v confirmed uses, want one each", f, ok)
	}
	if err = errors.Join(c.victim.AwaitExit(), c.victim.Restart()); err != nil {
		t.Fatal(err)
	}
	c.WaitActive(t)
}

// uses returns how often the nodes of the majority have used a device with a result.
func (c *fencedCluster) uses(t *testing.T, result string) (sum float64) {
	t.Helper()
	for _, n := range c.Nodes[:2] {
		value, err := n.Metric(`clusd_fencing_total{result="` + result + `"}`)
		if err != nil {
			t.Fatal(err)
		}
		sum += value
	}
	return sum
}

// checkPasswordsHidden searches the output of clusctl and all files of the nodes.
func (c *fencedCluster) checkPasswordsHidden(t *testing.T) {
	t.Helper()
	const secret = "-bmc-word"
	for _, args := range [][]string{{"export"}, {"history"}, {"resource", "show", c.bmc.device.Name, "-o", "json"}} {
		if out, err := clusctlLine(c.survivor, args...); err != nil || !strings.Contains(out, "BMC NODE3") || strings.Contains(out, secret) {
			t.Errorf("clusctl %v: %v: %s", args, err, out)
		}
	}
	for _, n := range c.Nodes {
		if files, _ := exec.Command("grep", "-rlsF", "-D", "skip", "-e", secret, n.Dir).Output(); len(files) > 0 {
			t.Errorf("a password is in %s", files)
		}
	}
}
