//go:build system || long

package resources

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"clusd/conformance/internal/guestlab"
	"clusd/conformance/nodes"
)

// adapter is a script that adds an adapter on a separate network, cuts its link or removes it.
const adapter = `case "$1" in
add) ip link add own type veth peer name other && ip addr add 10.80.0.1/24 dev own && ip link set own up && ip link set other up ;;
cut) ip link set other down ;;
remove) ! ip link show own >/dev/null 2>&1 || ip link del own ;;
esac
`

// stubborn is a script for a resource that goes offline only by force. Some never come online. The
// nodes share their files, and a standby must not take the owner's file for a second copy.
const stubborn = `#!/bin/sh
on="$0-$(stat -Lc %i /proc/self/ns/net)-$CLUSD_RESOURCE_NAME"
case "$1" in
online) case "$on" in *-slow) exec sleep 1000000 ;; esac; touch "$on" ;;
offline) exec sleep 1000000 ;;
terminate) rm -f "$on" ;;
isalive) test -e "$on" ;;
*) exit 3 ;;
esac
`

// Objects of the cluster on which the conformance suite runs.
const (
	beaconType = "Example Beacon"
	shopGroup  = "Shop"
	spareDisk  = "Cluster Disk 1"
	quorumDisk = "Witness Disk"
)

// suiteLab is a cluster with all that the conformance suite can use. Its group
// shopGroup has an address, a name, a disk and a program.
type suiteLab struct {
	*nodes.Cluster
	dir           string
	target, spare *nodes.Node
	guest         *suiteGuest
	dhcp          *suiteDHCP
	callBack      string // a command that runs control
}

// wholeSuiteNodes is the number of nodes with which a network can be partitioned, and a witness has
// a vote.
const wholeSuiteNodes = 4

// startSuiteLab starts three nodes with the given binary.
func startSuiteLab(t *testing.T, clusd string) *suiteLab {
	t.Helper()
	return startSuiteLabOf(t, clusd, 3)
}

// attachDisks creates the disks, and shows them to a number of nodes.
func (lab *suiteLab) attachDisks(t *testing.T, size int) *loopDisks {
	t.Helper()
	disks := &loopDisks{t: t, dir: lab.dir, devices: map[string]string{}}
	t.Cleanup(disks.detach)
	var all []string
	for i := range size {
		all = append(all, fmt.Sprint("NODE", i+1))
	}
	for name, table := range map[string][]byte{"spare": gpt([]byte(gptGUIDBytes)), "shop": nil, "free": mbr(mbrSignature, 0x83, 2048, 28672)} {
		disks.create(name, table, "mkfs.ext4 -q -E lazy_itable_init=0,lazy_journal_init=0")
		// The nodes share a kernel. With one device, a starting node would take another's mount for
		// a leftover of its own, and kill its users.
		for _, node := range all {
			disks.attach(name+node, filepath.Join(lab.dir, name), table != nil)
			disks.show(name+node, "wwn-"+name, node)
		}
	}
	shell(t, "truncate -s 64M %s/quorum", lab.dir)
	disks.attach("quorum", filepath.Join(lab.dir, "quorum"), false)
	disks.show("quorum", "wwn-quorum", all...)
	return disks
}

func startSuiteLabOf(t *testing.T, clusd string, size int) *suiteLab {
	t.Helper()
	lab := &suiteLab{dir: sharedDir(t)}
	shell(t, "mkdir %[1]s/types %[1]s/witness; go build -o %[1]s/types/beacon clusd/resmon/sdk/example", lab.dir)
	if _, err := nodes.ConformanceSuite(); err != nil { // it may have to be compiled
		t.Fatal(err)
	}
	disks := lab.attachDisks(t, size)
	hypervisors := guestlab.Start(t, nodes.Options{
		Nodes: size, OwnMounts: true, Furnish: disks.furnish(), Form: []string{"--ip", nodes.Free(0, 100).String()},
		Config: fmt.Sprintf("rpc: {version2: true}\nwindows: {management: true, smb: off, udp_networks: %s}\nresources: {ocf_dir: '', types_dir: %s/types}\n",
			nodes.Free(0, 100).Masked(), lab.dir) + fmt.Sprintf("auth: {domain_controllers: %s}\n", nodes.ClientAddress(0)),
		Before: func(n *nodes.Node) error { n.Program = clusd; return nil },
	})
	lab.Cluster = hypervisors.Cluster
	t.Cleanup(disks.detach) // before the nodes are checked for leftovers
	lab.target, lab.spare = lab.Nodes[1], lab.Nodes[2]
	// Authenticated Users have no rights, and Backup Operators may read.
	for name, group := range map[string]string{"nobody": "S-1-5-11", "reader": "S-1-5-32-551"} {
		if _, err := lab.target.Clusd(nodes.Password+"\n", "user", "add", "--group", group, name); err != nil {
			t.Fatal(err)
		}
	}
	everyNodeHas(t, lab.Cluster, beaconType)
	lab.addResources(t)
	lab.guest = addSuiteGuest(t, hypervisors)
	lab.dhcp = startSuiteDHCP(t, lab)
	lab.callBack = lab.serveControl(t)
	return lab
}

func (lab *suiteLab) addResources(t *testing.T) {
	t.Helper()
	lab.Group(t, shopGroup,
		nodes.Resource{Name: "Shop IP", Type: "IP Address", Properties: []string{"Address=" + nodes.Free(0, 101).Addr().String(), "SubnetMask=255.255.255.0"}},
		nodes.Resource{Name: "Shop Name", Type: "Network Name", Properties: []string{"Name=SHOP"}, DependsOn: []string{"Shop IP"}},
		nodes.Resource{Name: "Shop Disk", Type: "Physical Disk", Properties: []string{"Device=/dev/disk/by-id/wwn-shop", "MountPoint=/srv/shop"}},
		nodes.Resource{Name: "Shop Program", Type: "Generic Application", Properties: []string{"CommandLine=/bin/sleep 999999"}, DependsOn: []string{"Shop Disk"}},
	)
	// The pool stays offline, because the nodes cannot attach loop devices.
	shell(t, "cd %s; truncate -s 32M pool1 pool2; mkfs.btrfs -q --mixed pool1 pool2", lab.dir)
	devices := fmt.Sprintf("Devices=%[1]s/pool1,%[1]s/pool2", lab.dir)
	lab.Group(t, "Pools", nodes.Resource{Name: "Pool", Type: "Storage Pool", Properties: []string{devices, "MountPoint=/srv/pool"}})
	lab.Group(t, "Witnesses", nodes.Resource{Name: quorumDisk, Type: "Physical Disk", Properties: []string{"Device=/dev/disk/by-id/wwn-quorum"}})
	for _, command := range []string{
		"disk add wwn-spare --mount-point /srv/spare", "affinity create Apart --type DifferentNode " + shopGroup,
		"faultdomain create C1 --type Chassis", "faultdomain set NODE1 --parent C1", "faultdomain set NODE2 --parent C1",
	} {
		if _, err := clusctlOn(lab.target, strings.Fields(command)...); err != nil {
			t.Fatal(err)
		}
	}
	lab.Online(t, spareDisk)
	lab.OnlineGroup(t, shopGroup)
	for _, group := range []string{shopGroup, "Available Storage", "Cluster Group"} {
		lab.WaitOnline(t, group, nil)
	}
}

// control does what the suite asks of its commands. The verbs for a network, the cluster and DHCP
// follow the name of their subject.
func (lab *suiteLab) control(verb string) error {
	switch subject, rest, _ := strings.Cut(verb, " "); subject {
	case "network":
		return lab.controlNetwork(rest)
	case "dhcp":
		return lab.dhcp.control(rest)
	}
	switch verb {
	case "cluster restart":
		stop := func(n *nodes.Node) error { return errors.Join(n.Signal(syscall.SIGTERM), n.AwaitExit()) } // it may have exited
		return errors.Join(nodes.Each(lab.Nodes, stop), nodes.Each(lab.Nodes, (*nodes.Node).Start))
	case "cluster wipe":
		return os.RemoveAll(filepath.Join(lab.spare.StateDir(), "db"))
	case "stop":
		return lab.spare.Stop()
	case "start":
		return lab.spare.Start()
	case "join":
		return errors.Join(lab.spare.AwaitExit(), lab.spare.Join(lab.Nodes[0]), lab.spare.Start())
	case "lose":
		return errors.Join(lab.Network.Partition(lab.target.Host), lab.target.Host.Drop("meta nfproto ipv6"))
	case "restart":
		return errors.Join(lab.target.Kill(), lab.target.Start())
	case "regain":
		return lab.Network.Heal()
	}
	return lab.guest.control(verb)
}

// serveControl writes the suite's scripts. It returns a command that hands its argument to control.
func (lab *suiteLab) serveControl(t *testing.T) string {
	t.Helper()
	const relay = `echo "$*" >"$0.verb"; read status <"$0.status"; exit $status`
	for name, text := range map[string]string{"adapter": adapter, "stubborn": stubborn, "control": relay} {
		if err := os.WriteFile(filepath.Join(lab.dir, name), []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	script := filepath.Join(lab.dir, "control")
	pipe := func(path string) *os.File {
		made := syscall.Mkfifo(path, 0o600)
		f, err := os.OpenFile(path, os.O_RDWR, 0)
		if err != nil {
			t.Fatal(made, err)
		}
		t.Cleanup(func() { f.Close() })
		return f
	}
	verbs, statuses := bufio.NewScanner(pipe(script+".verb")), pipe(script+".status")
	go func() {
		for verbs.Scan() {
			status, report := 0, t.Error
			if slices.Contains([]string{"kept", "booted", "dhcp renewed", "dhcp released"}, verbs.Text()) { // a mutant may cause either answer
				report = t.Log
			}
			if err := lab.control(verbs.Text()); err != nil {
				report(err)
				status = 1
			}
			fmt.Fprintln(statuses, status)
		}
	}()
	return "sh " + script
}

// allOptions returns the flags that let the suite do all that it can.
func (lab *suiteLab) allOptions() []string {
	return []string{
		"--address", nodes.Free(0, 102).String(), "--disk", spareDisk, "--script", lab.dir + "/stubborn", "--witness", lab.dir + "/witness",
		"--spare", lab.spare.Name, "--spare-command", lab.callBack, "--quorum-command", lab.callBack,
		"--adapter-command", "ip netns exec " + lab.target.Host.Namespace + " sh " + lab.dir + "/adapter",
		"--guest", lab.guest.Resource, "--guest-command", lab.callBack, "--upgrade", beaconType + "=" + lab.dir + "/types/beacon",
		"--witness-disk", quorumDisk, "--network-command", lab.callBack + " network", "--cluster-command", lab.callBack + " cluster",
		"--dhcp-command", lab.callBack + " dhcp",
	}
}

// failedCase matches what the suite prints at once, wherever its report goes.
var failedCase = regexp.MustCompile(`(?m)^failed: .*`)

// runSuite runs the suite's program on the clients' host. The accounts name the given domain.
func (lab *suiteLab) runSuite(domain string, args ...string) (string, error) {
	program, err := nodes.ConformanceSuite()
	if err != nil {
		return "", err
	}
	account := func(name string) string { return domain + `\` + name + "%" + nodes.Password }
	out, err := nodes.Output("", "ip", slices.Concat([]string{
		"netns", "exec", lab.Network.Clients, program, "--target", lab.target.Address(), "--deviations", "../suite/deviations/clusd.csv",
		"--user", account(nodes.User), "--reader", account("reader"), "--nobody", account("nobody"), "--program", "/bin/sleep 1000000",
	}, args)...)
	if err != nil { // a summary shows only the first line of an error
		return out, fmt.Errorf("%q\n%w", failedCase.FindAllString(out, -1), err)
	}
	return out, nil
}
