//go:build long

package console

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"clusd/conformance/nodes"
)

// The only blank devices that the console may offer. The second has the links of a logical volume.
const (
	firstBlank  = "NODE1=/dev/disk/by-id/virtio-blank"
	secondBlank = "NODE2=/dev/disk/by-id/dm-name-vg0-data"
)

// site is a cluster of two machines with systemd, and the workstation of its administrator.
type site struct {
	*nodes.Machines
	first, second *nodes.Machine
	driver        string
	owner         *testing.T // its end detaches the disks
}

func startSite(t *testing.T) *site {
	t.Helper()
	s := &site{driver: buildDriver(t), Machines: nodes.StartMachines(t, 2), owner: t}
	s.first, s.second = s.Hosts[0], s.Hosts[1]
	s.answer(t, "echo "+nodes.Password+" | clusctl cluster create TESTS --node node1,node2 --timing tolerant --password-stdin")
	s.first.Await(t, "clusctl status", "all is well")

	link(t, s.first, s.attach(t, "blank1", "64M"), "virtio-blank")
	link(t, s.first, s.attach(t, "boot", "1M"), "virtio-too-small")
	volume := s.attach(t, "blank2", "64M")
	link(t, s.second, volume, "dm-name-vg0-data")
	link(t, s.second, volume, "dm-uuid-LVM-"+strings.Repeat("x", 64))
	return s
}

// openConsole returns a new browser in which the administrator has logged in.
func (s *site) openConsole(t *testing.T) *browser {
	t.Helper()
	b := startBrowser(t, s.Network, s.driver, fmt.Sprintf("https://%s:%d/", s.first.Host.Address(0).Addr(), port))
	b.do(t, "logIn", admin, nodes.Password)
	return b
}

// file returns a path that the test and both machines see.
func (s *site) file(name string) string { return filepath.Join(s.Shared(), name) }

func (s *site) everywhere(t *testing.T, script string) {
	t.Helper()
	for _, m := range s.Hosts {
		m.Must(t, script)
	}
}

// attach returns a new blank loop device.
func (s *site) attach(t *testing.T, name, size string) string {
	t.Helper()
	device := s.answer(t, fmt.Sprintf("truncate -s %s %s; losetup --find --show %[2]s", size, s.file(name+".img")))
	// A device that is mounted is released when its machine ends.
	s.owner.Cleanup(func() { must(s.owner, nodes.Command("", "losetup", "--detach", device)) })
	return device
}

// link gives a device a name in /dev/disk/by-id of a machine, as udev would.
func link(t *testing.T, m *nodes.Machine, device, name string) {
	t.Helper()
	m.Must(t, fmt.Sprintf("mkdir -p /dev/disk/by-id; ln -s %s /dev/disk/by-id/%s", device, name))
}

// sharedDisk returns the path of a new disk that both machines see. It has a file index.html.
func (s *site) sharedDisk(t *testing.T, name string) string {
	t.Helper()
	device, files := s.attach(t, name, "64M"), t.TempDir()
	must(t, os.WriteFile(filepath.Join(files, "index.html"), []byte("from the disk "+name), 0o644))
	must(t, nodes.Command("", "mkfs.ext4", "-q", "-d", files, device))
	for _, m := range s.Hosts {
		link(t, m, device, "wwn-"+name)
	}
	return "/dev/disk/by-id/wwn-" + name
}

func (s *site) ask(script string) (string, error) {
	out, err := s.Command("timeout", "120", "sh", "-c", script).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", script, err, out)
	}
	return strings.TrimSpace(string(out)), err
}

// answer runs a script on the workstation, and returns its output.
func (s *site) answer(t *testing.T, script string) string {
	t.Helper()
	out, err := s.ask(script)
	must(t, err)
	return out
}

// awaitAnswer repeats a script on the workstation until it succeeds and prints a text.
func (s *site) awaitAnswer(t *testing.T, script, want string) {
	t.Helper()
	nodes.Wait(t, func() error {
		out, err := s.ask(script)
		if err == nil && !strings.Contains(out, want) {
			err = fmt.Errorf("%s: no %q in\n%s", script, want, out)
		}
		return err
	})
}

// free returns an unused address of the machines' network.
func free(host int) string { return nodes.Free(0, host).Addr().String() }

func must(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}
