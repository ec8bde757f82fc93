package nodes

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Machine is a host that boots systemd in namespaces of its own. Its root is an overlay of the real
// one, so it has all installed packages, but only D-Bus, journald and sshd are enabled. clusd and
// its unit are where `make install` puts them. The workstation and the other machines can log on as
// root, as Operator and as Guest.
type Machine struct {
	Name string // node1 and so on
	Host *Host

	all     *Machines
	disk    string        // a tmpfs with all that the machine has written
	systemd *exec.Cmd     // the last one started
	off     chan struct{} // closed when systemd has exited
}

// The accounts of a Machine besides root.
const (
	Operator = "clusdop"    // may use sudo without a password
	Guest    = "clusdguest" // may not
)

const (
	systemPath  = "/usr/sbin:/usr/bin:/sbin:/bin"
	machinePath = "/usr/local/bin:" + systemPath
	// forbidden lists the capabilities by which a machine would change the host.
	forbidden = "-sys_boot,-sys_module,-sys_time,-sys_rawio,-syslog,-audit_control"
	// commandGroup is the cgroup, inside the machine's, in which Command runs programs.
	commandGroup = "commands"
)

var (
	//go:embed boot.sh
	bootScript string
	//go:embed install.sh
	installScript string
)

// Boot switches the machine on, and returns when systemd has reached multi-user.target.
func (m *Machine) Boot() error {
	if err := m.powerOn(); err != nil {
		return fmt.Errorf("boot %s: %w", m.Name, err)
	}
	err := Poll(context.Background(), Patience, func() error {
		if !m.Running() {
			return nil
		}
		// Before this, a command could still see the host's root.
		if name, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", m.systemd.Process.Pid)); string(name) != "systemd\n" {
			return errors.New("systemd has not started")
		}
		_, err := m.Run("systemctl is-active multi-user.target")
		return err
	})
	if err != nil || !m.Running() {
		console, _ := os.ReadFile(filepath.Join(m.disk, "console"))
		return errors.Join(fmt.Errorf("%s did not boot: %s", m.Name, console), err)
	}
	return nil
}

func (m *Machine) powerOn() error {
	if err := errors.Join(m.Host.Plug(), os.MkdirAll(filepath.Join(m.Host.Group, commandGroup), 0o755)); err != nil {
		return err
	}
	console, err := os.Create(filepath.Join(m.disk, "console"))
	if err != nil {
		return err
	}
	defer console.Close() //nolint:errcheck // the process has its own descriptor
	group, err := os.Open(m.Host.Group)
	if err != nil {
		return err
	}
	defer group.Close() //nolint:errcheck // nothing is written
	cmd := exec.Command("sh", "-c", bootScript)
	cmd.Env = append([]string{"NAME=" + m.Name, "DISK=" + m.disk}, m.all.env...)
	cmd.Stdout, cmd.Stderr = console, console
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Pdeathsig: syscall.SIGKILL, Setsid: true, UseCgroupFD: true, CgroupFD: int(group.Fd()),
		Cloneflags: unix.CLONE_NEWPID,
		// Go also makes the mounts private.
		Unshareflags: unix.CLONE_NEWNS | unix.CLONE_NEWUTS | unix.CLONE_NEWIPC | unix.CLONE_NEWCGROUP,
	}
	if err := m.Host.Do(cmd.Start); err != nil {
		return err
	}
	off := make(chan struct{})
	go func() {
		_ = cmd.Wait() // it is killed, or has shut down
		close(off)
	}()
	m.systemd, m.off = cmd, off
	return nil
}

// Running reports whether the machine is on.
func (m *Machine) Running() bool {
	select {
	case <-m.off:
		return false
	default:
		return m.systemd != nil
	}
}

// Proc returns the host's directory in /proc of the machine's systemd, or "" while it is off. The
// machine's mounts and sockets can be read there.
func (m *Machine) Proc() string {
	// The host's cgroup.procs is safe to read while another goroutine boots the machine.
	list, _ := os.ReadFile(filepath.Join(m.Host.Group, "init.scope", "cgroup.procs"))
	for id := range strings.FieldsSeq(string(list)) {
		if name, _ := os.ReadFile("/proc/" + id + "/comm"); string(name) == "systemd\n" {
			return "/proc/" + id
		}
	}
	return ""
}

// CutPower takes the machine off the network and kills all its processes. Its files stay, including
// those that were not synced.
func (m *Machine) CutPower() error {
	if err := errors.Join(m.Host.unplug(), removeGroup(m.Host.Group)); err != nil || m.systemd == nil {
		return err
	}
	select {
	case <-m.off:
		return nil
	case <-time.After(Patience):
		return fmt.Errorf("%s still runs after a loss of power", m.Name)
	}
}

// CutOff drops the packets between the machine and the others, until Network.Heal. Clients still
// reach it.
func (m *Machine) CutOff() error {
	// The nodes would fall back to IPv6.
	err := errors.Join(m.all.Network.Partition(m.Host), m.Host.Drop("iifname eth0 meta nfproto ipv6"))
	for _, other := range m.all.Hosts {
		err = errors.Join(err, other.Host.Drop("iifname eth0 ip6 saddr "+m.Host.Address6(0).Addr().String()))
	}
	return err
}

// ShutDown powers the machine off in order, and waits until it is off.
func (m *Machine) ShutDown(timeout time.Duration) error {
	// The shutdown may end the command before it returns.
	_, asked := m.Run("systemctl start --no-block --job-mode=replace-irreversibly poweroff.target")
	select {
	case <-m.off:
		return m.CutPower()
	case <-time.After(timeout):
		return errors.Join(fmt.Errorf("%s is still on %v after its shutdown began", m.Name, timeout), asked)
	}
}

// FillDisk leaves no free byte on the machine's disk, and returns the function that undoes that.
// /run keeps its room.
func (m *Machine) FillDisk() (undo func() error, err error) {
	var stat unix.Statfs_t
	if err = unix.Statfs(m.disk, &stat); err != nil {
		return nil, fmt.Errorf("measure the disk of %s: %w", m.Name, err)
	}
	resize := func(blocks uint64) error {
		return unix.Mount("", m.disk, "", unix.MS_REMOUNT, fmt.Sprint("nr_blocks=", blocks))
	}
	// A tmpfs cannot shrink below its content, which may be growing. A file takes up the margin.
	const margin = 8192
	if err = resize(stat.Blocks - stat.Bfree + margin); err != nil {
		return nil, fmt.Errorf("shrink the disk of %s: %w", m.Name, err)
	}
	filler := filepath.Join(m.disk, "filler")
	if err = os.WriteFile(filler, make([]byte, 2*margin*stat.Bsize), 0o600); !errors.Is(err, unix.ENOSPC) {
		return nil, errors.Join(fmt.Errorf("the disk of %s did not fill up", m.Name), err)
	}
	return func() error { return errors.Join(resize(stat.Blocks), os.Remove(filler)) }, nil
}

// Reinstall cuts the power, and boots a fresh machine. It keeps only root's home directory.
func (m *Machine) Reinstall() error {
	if err := m.CutPower(); err != nil {
		return err
	}
	for _, dir := range []string{"changes", "work", "installed", "own/usr", "own/var/lib"} {
		if err := os.RemoveAll(filepath.Join(m.disk, dir)); err != nil {
			return err
		}
	}
	return m.Boot()
}

// end removes the machine. If the test has failed, it saves the journal and shows its end.
func (m *Machine) end(tb testing.TB) {
	tb.Helper()
	err := m.CutPower()
	if tb.Failed() {
		// The machine may never have booted.
		journal, _ := Output("", "journalctl", "--merge", "--output=short-precise", "--directory", filepath.Join(m.disk, "own/var/log/journal"))
		file := filepath.Join(Kept(tb), m.Name+".log")
		err = errors.Join(err, os.MkdirAll(Kept(tb), 0o755), os.WriteFile(file, []byte(journal), 0o644))
		const tail = 1500
		tb.Logf("end of %s:\n%s", file, journal[max(0, len(journal)-tail):])
	}
	if err = errors.Join(err, unix.Unmount(m.disk, unix.MNT_DETACH)); err != nil {
		tb.Error(err)
	}
}

// Command returns a command that runs as root on the machine, in root's home directory.
func (m *Machine) Command(name string, args ...string) *exec.Cmd {
	enter := []string{
		"-ec", `echo 0 >"$0"; exec "$@"`, filepath.Join(m.Host.Group, commandGroup, "cgroup.procs"),
		"nsenter", "--target", strconv.Itoa(m.systemd.Process.Pid), "--net", "--mount", "--uts", "--ipc", "--pid", "--cgroup", "--wdns=/root",
		"setpriv", "--bounding-set", forbidden, name,
	}
	cmd := exec.Command("sh", append(enter, args...)...)
	cmd.Env = []string{"PATH=" + machinePath, "HOME=/root", "LC_ALL=C.UTF-8"}
	return cmd
}

// Run runs a bash script on the machine, until its first failure. The error includes the output.
func (m *Machine) Run(script string) (string, error) {
	out, err := m.Command("bash", "-ec", script).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s$ %s: %w\n%s", m.Name, script, err, out)
	}
	return string(out), err
}

// Must is like Run, but fails the test on an error.
func (m *Machine) Must(tb testing.TB, script string) string {
	tb.Helper()
	out, err := m.Run(script)
	if err != nil {
		tb.Fatal(err)
	}
	return out
}

// Await repeats a harmless script until its output matches a regular expression.
func (m *Machine) Await(tb testing.TB, script, pattern string) {
	tb.Helper()
	want := regexp.MustCompile(pattern)
	Wait(tb, func() error {
		if out, _ := m.Run(script); !want.MatchString(out) { // only the output counts
			return fmt.Errorf("%s$ %s: no %q in\n%s", m.Name, script, pattern, out)
		}
		return nil
	})
}

// WriteFile creates a file on the machine, and its directory. A script is made executable.
func (m *Machine) WriteFile(tb testing.TB, path, text string) {
	tb.Helper()
	mode := "644"
	if strings.HasPrefix(text, "#!") {
		mode = "755"
	}
	cmd := m.Command("install", "-D", "-m", mode, "/dev/stdin", path)
	cmd.Stdin = strings.NewReader(text)
	if out, err := cmd.CombinedOutput(); err != nil {
		tb.Fatalf("write %s on %s: %v: %s", path, m.Name, err, out)
	}
}
