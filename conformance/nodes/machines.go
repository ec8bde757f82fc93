package nodes

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
)

// Machines are hosts on which clusd is installed and sshd runs, and an administrator's workstation.
// No cluster is formed.
type Machines struct {
	Network *Network
	Hosts   []*Machine
	dir     string
}

// Machine is a host with its own host name, /etc, /run and /var/lib. The workstation and the other
// machines can log on as root, as Operator and as Guest. A script stands in for systemctl.
type Machine struct {
	Name string // node1 and so on
	Host *Host
	dir  string
	sshd *exec.Cmd
}

// The accounts of a Machine besides root.
const (
	Operator = "clusdop"    // may use sudo without a password
	Guest    = "clusdguest" // may not
)

// machinePath is the PATH on a Machine. /run/bin has links to clusd and clusctl.
const machinePath = "/run/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// bootScript furnishes the namespaces of a machine and becomes its sshd. The arguments are the
// shared directory, the host name, clusd and clusctl.
const bootScript = `
hostname "$2"
mount -t tmpfs -o mode=755 run /run
mkdir /run/sshd /run/bin /run/programs /run/etc /run/work /run/home
mount -t overlay -o lowerdir=/etc,upperdir=/run/etc,workdir=/run/work etc /etc
mount --bind "$1/$2/lib" /var/lib
rm -rf /etc/clusd /etc/hosts /etc/shadow
cp "$1/hosts" /etc/hosts
cp "$1/bin/ssh" "$1/systemctl" /run/bin
cp "$1/key.pub" /run/authorized_keys
chmod 644 /run/authorized_keys
touch /run/programs/clusd /run/programs/clusctl
mount --bind "$3" /run/programs/clusd
mount --bind "$4" /run/programs/clusctl
ln -s /run/programs/clusd /run/programs/clusctl /run/bin
printf '%s\n' '` + Operator + `:x:64001:65534::/:/bin/sh' '` + Guest + `:x:64002:65534::/:/bin/sh' >>/etc/passwd
sed -i '/^root:/s|.*|root:x:0:0::/run/home:/bin/sh|' /etc/passwd
printf '%s:*:::::::\n' root ` + Operator + ` ` + Guest + ` >/etc/shadow
printf '%s\n' 'Defaults !use_pty, !pam_session, !syslog' '` + Operator + ` ALL=(root) NOPASSWD: ALL' >/etc/sudoers
exec /usr/sbin/sshd -D -e -f "$1/sshd_config"
`

// systemctlScript runs clusd as its unit does, but does not restart it. While /run/masked exists,
// it starts nothing.
const systemctlScript = `#!/bin/sh
runs() { [ -e /run/clusd.lock ] && ! flock -n /run/clusd.lock true; }
case $1 in
cat) ;;
is-active) runs ;;
enable | start)
	if [ -e /run/masked ]; then echo "Unit clusd.service is masked." >&2; exit 1; fi
	runs && exit
	group=$(cat /var/lib/cgroup)/clusd.service
	mkdir -p "$group"
	setsid -f flock -o /run/clusd.lock sh -c 'echo $$ >"$1/cgroup.procs"; echo $$ >/run/clusd.pid; exec /run/bin/clusd run --stay' sh "$group" \
		</dev/null >>/var/lib/clusd.log 2>&1 ;;
stop) if runs; then kill "$(cat /run/clusd.pid)"; flock /run/clusd.lock true; fi ;;
*) echo "systemctl $1 is not imitated" >&2; exit 1 ;;
esac
`

// StartMachines boots machines on one interconnect. It kills their processes when the test ends.
func StartMachines(tb testing.TB, count int) *Machines {
	tb.Helper()
	dir, err := os.MkdirTemp(Dir(), "m") //nolint:usetesting // Sweep removes it after a killed run
	if err != nil {
		tb.Fatal(err)
	}
	ms := &Machines{Network: NewNetwork(tb, count, 1), dir: dir}
	for i, h := range ms.Network.Hosts {
		name := fmt.Sprint("node", i+1)
		ms.Hosts = append(ms.Hosts, &Machine{Name: name, Host: h, dir: filepath.Join(dir, name)})
	}
	clusctl, err := Clusctl()
	if err = errors.Join(err, ms.writeFiles(clusctl)); err != nil {
		tb.Fatal(err)
	}
	for _, m := range ms.Hosts {
		if err = m.boot(clusctl); err != nil {
			tb.Fatal(err)
		}
		tb.Cleanup(func() { m.end(tb) })
	}
	for _, m := range ms.Hosts {
		Wait(tb, func() error {
			if out, failed := ms.Command("ssh", "-oBatchMode=yes", m.Name, "true").CombinedOutput(); failed != nil {
				return fmt.Errorf("ssh %s: %w: %s", m.Name, failed, out)
			}
			return nil
		})
	}
	return ms
}

// writeFiles writes the keys and settings of ssh, which all machines share.
func (ms *Machines) writeFiles(clusctl string) error {
	at := func(name string) string { return filepath.Join(ms.dir, name) }
	err := errors.Join(os.Mkdir(at("bin"), 0o755), os.Mkdir(at("home"), 0o700), os.Symlink(clusctl, at("bin/clusctl")))
	for _, key := range []string{"key", "hostkey"} {
		err = errors.Join(err, Command("", "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", at(key)))
	}
	hostKey, unread := os.ReadFile(at("hostkey.pub"))
	hosts, aliases := "127.0.0.1 localhost\n", ""
	for _, m := range ms.Hosts {
		hosts += fmt.Sprintln(m.Host.Address(0).Addr(), m.Name)
		aliases += fmt.Sprintf("Host %s\nHostName %s\n", m.Name, m.Host.Address(0).Addr())
	}
	for name, text := range map[string]string{
		"hosts":       hosts,
		"systemctl":   systemctlScript,
		"known_hosts": "* " + string(hostKey),
		"bin/ssh":     fmt.Sprintf("#!/bin/sh\nexec /usr/bin/ssh -F '%s' \"$@\"\n", at("ssh_config")),
		"ssh_config": fmt.Sprintf("IdentityFile %s\nIdentityAgent none\nUserKnownHostsFile %s\nKexAlgorithms curve25519-sha256\n%s",
			at("key"), at("known_hosts"), aliases),
		"sshd_config": fmt.Sprintf("HostKey %s\nAuthorizedKeysFile /run/authorized_keys\nPasswordAuthentication no\nLogLevel ERROR\nSetEnv PATH=%s\n",
			at("hostkey"), machinePath),
	} {
		err = errors.Join(err, os.WriteFile(at(name), []byte(text), 0o755))
	}
	return errors.Join(err, unread)
}

func (m *Machine) boot(clusctl string) error {
	lib := filepath.Join(m.dir, "lib")
	if err := errors.Join(os.MkdirAll(lib, 0o755), os.WriteFile(filepath.Join(lib, "cgroup"), []byte(m.Host.Group), 0o644)); err != nil {
		return err
	}
	log, err := os.Create(filepath.Join(m.dir, "sshd.log"))
	if err != nil {
		return err
	}
	defer log.Close() //nolint:errcheck // the process has its own descriptor
	group, err := os.Open(m.Host.Group)
	if err != nil {
		return err
	}
	defer group.Close() //nolint:errcheck // nothing is written
	m.sshd = exec.Command("sh", "-ec", bootScript, "sh", filepath.Dir(m.dir), m.Name, Clusd(), clusctl)
	m.sshd.Stdout, m.sshd.Stderr = log, log
	m.sshd.SysProcAttr = &syscall.SysProcAttr{
		Pdeathsig: syscall.SIGKILL, Unshareflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWUTS, // Go also makes the mounts private
		UseCgroupFD: true, CgroupFD: int(group.Fd()),
	}
	return m.Host.Do(m.sshd.Start)
}

// end kills the machine's processes. If the test has failed, it shows the end of their logs.
func (m *Machine) end(tb testing.TB) {
	tb.Helper()
	if tb.Failed() {
		logs, _ := Output("", "tail", "-n", "25", filepath.Join(m.dir, "sshd.log"), filepath.Join(m.dir, "lib/clusd.log")) // clusd may never have run
		tb.Log(logs)
	}
	if err := m.Host.KillAll(); err != nil {
		tb.Error(err)
	}
	_ = m.sshd.Wait() // it was killed
}

// Command returns a command that runs on the workstation, which has its own home directory. Its
// PATH has clusctl, and an ssh that knows the machines by name.
func (ms *Machines) Command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command("nsenter", append([]string{"--net=" + netns(ms.Network.Clients), name}, args...)...)
	path := strings.Replace(machinePath, "/run/bin", filepath.Join(ms.dir, "bin"), 1)
	cmd.Env = []string{"PATH=" + path, "HOME=" + filepath.Join(ms.dir, "home")}
	return cmd
}

// Command returns a command that runs as root on the machine.
func (m *Machine) Command(name string, args ...string) *exec.Cmd {
	enter := []string{"--target", strconv.Itoa(m.sshd.Process.Pid), "--net", "--mount", "--uts", name}
	cmd := exec.Command("nsenter", append(enter, args...)...)
	cmd.Env = []string{"PATH=" + machinePath, "HOME=/run/home"}
	return cmd
}
