package guestlab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"clusd/conformance/nodes"
)

const emulator = "/usr/bin/qemu-system-x86_64"

// Hypervisor is the libvirtd of a node, with its own /run, /srv and directories of libvirt. Its
// network namespace has only a loopback interface, so a migration can leave it only through clusd.
type Hypervisor struct {
	Name string // of the node

	dir    string
	host   *nodes.Host
	holder *exec.Cmd // keeps the mount and UTS namespaces

	// serialSockets must outlast QEMU. If a datagram is refused, QEMU can block forever in a read of
	// its own socket.
	serialSockets []int
}

const qemuConfig = `user = "root"
group = "root"
security_driver = "none"
stdio_handler = "file"
cgroup_controllers = []
namespaces = []
`

// bootScript fills a new mount namespace. Its arguments are the hypervisor's directory, the cache of
// QEMU's capabilities, which all hypervisors share because it takes seconds to fill, and the host name.
const bootScript = `cd "$1"
rm -rf run
for dir in run srv etc/libvirt var/lib/libvirt var/log/libvirt var/cache/libvirt; do
	mkdir -p $dir /$dir
	mount --bind $dir /$dir
done
mkdir -p "$2" /var/cache/libvirt/qemu/capabilities
mount --bind "$2" /var/cache/libvirt/qemu/capabilities
for file in etc/passwd etc/group; do # libvirt looks its account up in any case
	sed -n 'p; s/^root:/libvirt-qemu:/p' /$file >$file
	mount --bind $file /$file
done
hostname "$3"
echo $$ >pid
exec sleep infinity
`

func (h *Hypervisor) configure(number int) error {
	etc := filepath.Join(h.dir, "etc/libvirt")
	daemon := fmt.Sprintf("auth_unix_rw = \"none\"\nhost_uuid = \"%08d-1234-1234-1234-123456789012\"\n", number)
	return errors.Join(os.MkdirAll(etc, 0o755), os.WriteFile(etc+"/libvirtd.conf", []byte(daemon), 0o600),
		os.WriteFile(etc+"/qemu.conf", []byte(qemuConfig), 0o600))
}

// boot creates the namespaces, with an empty /run, and starts libvirtd.
func (h *Hypervisor) boot() error {
	pid := filepath.Join(h.dir, "pid")
	if err := os.RemoveAll(pid); err != nil {
		return err
	}
	// libvirt would look up a host name that has no dot.
	h.holder = exec.Command("unshare", "--mount", "--uts", "sh", "-ec", bootScript, "sh",
		h.dir, filepath.Join(nodes.Dir(), "capabilities"), strings.ToLower(h.Name)+".test")
	if err := h.spawn(h.holder); err != nil {
		return err
	}
	if err := await(func() error { _, err := os.Stat(pid); return err }); err != nil {
		return fmt.Errorf("boot the hypervisor of %s: %w\n%s", h.Name, err, h.log())
	}
	return h.StartLibvirt()
}

// spawn starts a process in the hypervisor's network namespace and cgroup.
func (h *Hypervisor) spawn(cmd *exec.Cmd) error {
	log, err := os.OpenFile(filepath.Join(h.dir, "log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close() //nolint:errcheck // the process has its own descriptor
	group, err := os.Open(h.host.Group)
	if err != nil {
		return err
	}
	defer group.Close() //nolint:errcheck // nothing is written
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true, UseCgroupFD: true, CgroupFD: int(group.Fd())}
	if err := h.host.Do(cmd.Start); err != nil {
		return err
	}
	go cmd.Wait() //nolint:errcheck // it only reaps the process, which is killed when the test ends
	return nil
}

// enter returns the arguments of nsenter that run a command in the hypervisor's namespaces.
func (h *Hypervisor) enter(command ...string) []string {
	return append([]string{"--mount", "--uts", "--target", strconv.Itoa(h.holder.Process.Pid)}, command...)
}

// StartLibvirt starts libvirtd, and waits until it answers.
func (h *Hypervisor) StartLibvirt() error {
	// libvirt waits until an exited QEMU has been reaped, for which a container's init may take seconds.
	// tini does it at once, as systemd would, also after libvirtd has been killed.
	if err := h.spawn(exec.Command("nsenter", h.enter("tini", "-s", "--", "sh", "-c", "libvirtd; exec sleep infinity")...)); err != nil {
		return err
	}
	err := await(func() error {
		if _, err := os.Stat(h.Socket()); err != nil {
			return err
		}
		_, err := h.Virsh("capabilities")
		return err
	})
	if err != nil {
		return fmt.Errorf("start the libvirtd of %s: %w\n%s", h.Name, err, h.log())
	}
	return nil
}

// KillLibvirt kills libvirtd, and waits for its exit. Its guests run on.
func (h *Hypervisor) KillLibvirt() error {
	return await(func() error {
		count, err := h.host.Signal("libvirtd", syscall.SIGKILL)
		if err == nil && count > 0 {
			err = fmt.Errorf("the libvirtd of %s has not exited", h.Name)
		}
		return err
	})
}

// Socket returns the path at which the test reaches libvirtd.
func (h *Hypervisor) Socket() string { return filepath.Join(h.dir, "run/libvirt/libvirt-sock") }

// URI returns the URI of Socket.
func (h *Hypervisor) URI() string { return "qemu+unix:///system?socket=" + h.Socket() }

// Virsh runs virsh against the hypervisor, and returns its output.
func (h *Hypervisor) Virsh(args ...string) (string, error) {
	out, err := nodes.Output("", "virsh", append([]string{"-q", "-c", h.URI()}, args...)...)
	return strings.TrimSpace(out), err
}

// Run runs shell commands with the node's mounts, and returns their output.
func (h *Hypervisor) Run(script string) (string, error) {
	return nodes.Output("", "nsenter", h.enter("sh", "-ec", script)...)
}

func (h *Hypervisor) log() string {
	text, _ := os.ReadFile(filepath.Join(h.dir, "log")) // it may not exist yet
	return string(text)
}

// end kills all processes. If the test has failed, it saves the logs of libvirtd and QEMU.
func (h *Hypervisor) end(tb testing.TB) {
	tb.Helper()
	err := h.host.KillAll()
	for _, fd := range h.serialSockets {
		err = errors.Join(err, syscall.Close(fd))
	}
	if tb.Failed() {
		kept := filepath.Join(nodes.Kept(tb), h.Name+"-libvirt")
		err = errors.Join(err, os.MkdirAll(kept, 0o755), nodes.Command("", "cp", "-r", h.dir+"/log", h.dir+"/var/log/libvirt/.", kept))
	}
	if err != nil {
		tb.Error(err)
	}
}

func await(cond func() error) error { return nodes.Poll(context.Background(), nodes.Patience, cond) }
