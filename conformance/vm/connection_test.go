//go:build long

package vm

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"clusd/conformance/internal/guestlab"
	"clusd/conformance/internal/reader"
	"clusd/conformance/nodes"
)

// echoClient exchanges numbers with a guest of build-samples over one TCP connection, until the guest
// has moved and has answered once more. It then compares the ID of the boot with that on a new
// connection. The arguments are the guest's address and a directory for signals.
const echoClient = `
exec 3<>/dev/tcp/%[1]s/7
read -r boot <&3
touch %[2]s/connected
n=0 last= longest=0
until [ "$last" ]; do
	if [ -e %[2]s/moved ]; then last=yes; fi
	n=$((n + 1)) sent=${EPOCHREALTIME/./}
	echo $n >&3
	read -r answer <&3 || { echo "the connection ended at number $n"; exit 1; }
	[ "$answer" = $n ] || { echo "sent $n, and received $answer"; exit 1; }
	took=$((${EPOCHREALTIME/./} - sent))
	longest=$((took > longest ? took : longest))
	read -rt 0.2 <&3 && { echo "received $REPLY unasked"; exit 1; }
done
read -r now </dev/tcp/%[1]s/7
[ "$now" = "$boot" ] || { echo "the boot was $boot, and is $now"; exit 1; }
echo "one connection echoed $n numbers; the longest wait was $((longest / 1000)) ms; the boot is still $boot"`

// holdConnection waits until a guest has booted, and calls move while a client is connected to it. It
// returns an error if the connection breaks, or the guest reboots.
func holdConnection(t *testing.T, client reader.Shell, address string, move func()) error {
	t.Helper()
	run := func(format string, args ...any) string {
		out, err := client(fmt.Sprintf(format, args...))
		if err != nil {
			t.Fatalf("the client of %s: %v\n%s", address, err, out)
		}
		return strings.TrimSpace(out)
	}
	run("until read -r </dev/tcp/%s/7; do sleep 1; done", address)
	signals := run("mktemp -d")
	defer run("rm -r %s", signals)
	var report string
	ended := make(chan error, 1)
	go func() {
		var err error
		report, err = client(fmt.Sprintf(echoClient, address, signals))
		ended <- err
	}()
	run("until [ -e %s/connected ]; do sleep 0.2; done", signals)
	move()
	run("touch %s/moved", signals)
	if err := <-ended; err != nil {
		return fmt.Errorf("the client of %s: %w\n%s", address, err, report)
	}
	t.Log(report)
	return nil
}

// linuxXML describes a guest of build-samples for guestlab. The argument is its disk.
const linuxXML = `<domain type='qemu'>
  <name>linux</name>
  <memory unit='MiB'>256</memory>
  <os><type arch='x86_64' machine='pc'>hvm</type></os>
  <features><acpi/></features>
  <devices>
    <disk type='file'>
      <driver name='qemu' type='raw' cache='none'/>
      <source file='%s'/>
      <target dev='vda' bus='virtio'/>
      <shareable/>
    </disk>
    <interface type='ethernet'>
      <target dev='tap0' managed='no'/>
      <model type='virtio'/>
      <driver name='qemu'/>
      <rom enabled='no'/>
    </interface>
    <video><model type='vga'/></video>
  </devices>
</domain>`

// cableScript joins the device tap0 of a hypervisor to a bridge in another network namespace. Its
// arguments are that namespace, the name of the port there, and the process ID of libvirtd.
const cableScript = `
ip -n "$0" link add "$1" type veth peer name uplink netns "$2"
ip -n "$0" link set "$1" master br0 up
nsenter --net --target "$2" ip -batch - <<END
link add br0 up type bridge
tuntap add tap0 mode tap vnet_hdr
link set tap0 master br0 up
link set uplink master br0 up
END`

// A Linux guest keeps a TCP connection through a live and a quick migration. The nodes run on this
// machine, so the case takes seconds.
func testConnection(t *testing.T) {
	const address = "192.0.2.83"
	lab := guestlab.Start(t, nodes.Options{})
	lan := nodes.NewNetwork(t, 0, 1).Clients
	host(t, "ip", "-n", lan, "address", "add", "192.0.2.20/24", "dev", "br0")
	for _, h := range lab.Hypervisors {
		pid, err := h.Run("cat /run/libvirtd.pid")
		if err != nil {
			t.Fatal(err)
		}
		host(t, "sh", "-ec", cableScript, lan, h.Name, strings.TrimSpace(pid))
	}
	disk, config := filepath.Join(lab.Shared, "linux.img"), filepath.Join(lab.Shared, "linux.xml")
	host(t, "qemu-img", "convert", "-O", "raw", filepath.Join(imageDir(t), "root/opt/test/vm1.qcow2"), disk)
	if err := os.WriteFile(config, fmt.Appendf(nil, linuxXML, disk), 0o644); err != nil {
		t.Fatal(err)
	}
	lab.Group(t, "Linux", nodes.Resource{
		Name: "Linux VM", Type: "Virtual Machine", Properties: []string{"Domain=linux", "ConfigFile=" + config, "OfflineAction=0"},
	})
	lab.OnlineGroup(t, "Linux")
	owner := lab.WaitOnline(t, "Linux", nil)

	client := func(script string) (string, error) {
		return nodes.Output("", "ip", "netns", "exec", lan, "timeout", fmt.Sprint(nodes.Patience.Seconds()), "bash", "-euc", script)
	}
	moveWith := func(flags ...string) error {
		return holdConnection(t, client, address, func() {
			owner = lab.Next(owner)
			t.Log(lab.MustClusctl(t, owner, append([]string{"group", "move", "Linux", owner.Name, "--yes", "--wait"}, flags...)...))
			lab.WaitOnline(t, "Linux", owner)
		})
	}
	for _, kind := range []string{"live", "quick"} {
		if err := moveWith("--migration", kind); err != nil {
			t.Fatalf("%s: %v", kind, err)
		}
	}
	ended := regexp.MustCompile(`the connection ended at number \d`)
	if err := moveWith("--migration", "none"); err == nil || !ended.MatchString(err.Error()) {
		t.Errorf("the client must notice a reboot, but its result is: %v", err)
	}
}
