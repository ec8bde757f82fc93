package nodes

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"
)

// Machines are hosts on which clusd is installed and sshd runs, and an administrator's workstation.
// No cluster is formed.
type Machines struct {
	Network *Network
	Hosts   []*Machine
	dir     string
	env     []string // for bootScript
}

// StartMachines boots node1, node2 and so on, on one interconnect. It removes them when the test
// ends.
func StartMachines(tb testing.TB, count int) *Machines {
	tb.Helper()
	names := make([]string, count)
	for i := range names {
		names[i] = fmt.Sprint("node", i+1)
	}
	return StartNamedMachines(tb, names...)
}

// StartNamedMachines is StartMachines with the given host names.
func StartNamedMachines(tb testing.TB, names ...string) *Machines {
	tb.Helper()
	dir, err := os.MkdirTemp(Dir(), "m") //nolint:usetesting // Sweep removes it after a killed run
	if err != nil {
		tb.Fatal(err)
	}
	ms := &Machines{Network: NewNetwork(tb, len(names), 1), dir: dir}
	for i, name := range names {
		m := &Machine{Name: name, Host: ms.Network.Hosts[i], all: ms, disk: dir + "-" + name}
		if err := errors.Join(os.Mkdir(m.disk, 0o755), unix.Mount("disk", m.disk, "tmpfs", 0, "mode=755")); err != nil {
			tb.Fatal(err)
		}
		tb.Cleanup(func() { m.end(tb) })
		ms.Hosts = append(ms.Hosts, m)
	}
	if err := ms.boot(); err != nil {
		tb.Fatal(err)
	}
	return ms
}

// Shared returns a directory that the test and all machines see at the same path. Besides it, the
// machines see only the repository as it changes.
func (ms *Machines) Shared() string { return ms.dir }

// boot installs and boots all machines at once.
func (ms *Machines) boot() error {
	clusctl, err := Clusctl()
	if err != nil {
		return err
	}
	source, err := repository()
	if err = errors.Join(err, os.Chmod(ms.dir, 0o755), ms.writeFiles(clusctl)); err != nil {
		return err
	}
	ms.env = []string{
		"PATH=" + systemPath, "SHARED=" + ms.dir, "SOURCE=" + source, "CLUSD=" + Clusd(), "CLUSCTL=" + clusctl,
		"INSTALL=" + installScript, "FORBIDDEN=" + forbidden, "OPERATOR=" + Operator, "GUEST=" + Guest,
	}
	errs := make([]error, len(ms.Hosts))
	var wg sync.WaitGroup
	for i, m := range ms.Hosts {
		wg.Go(func() { errs[i] = m.Boot() })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// repository returns the directory of clusd's source.
func repository() (string, error) {
	out, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "clusd").Output()
	if err != nil {
		return "", fmt.Errorf("find the source of clusd: %w", err)
	}
	return strings.TrimSpace(string(out)), nil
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
		"known_hosts": "* " + string(hostKey),
		"bin/ssh":     fmt.Sprintf("#!/bin/sh\nexec /usr/bin/ssh -F '%s' \"$@\"\n", at("ssh_config")),
		"ssh_config": fmt.Sprintf("IdentityFile %s\nIdentityAgent none\nUserKnownHostsFile %s\nKexAlgorithms curve25519-sha256\n%s",
			at("key"), at("known_hosts"), aliases),
		"sshd_config": fmt.Sprintf("HostKey %s\nAuthorizedKeysFile /etc/ssh/key.pub\nPasswordAuthentication no\nLogLevel ERROR\nSetEnv PATH=%s\n",
			at("hostkey"), machinePath),
	} {
		err = errors.Join(err, os.WriteFile(at(name), []byte(text), 0o755))
	}
	return errors.Join(err, unread)
}

// Command returns a command that runs on the workstation, which has its own home directory. Its
// PATH has clusctl, and an ssh that knows the machines by name.
func (ms *Machines) Command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command("nsenter", append([]string{"--net=" + netns(ms.Network.Clients), name}, args...)...)
	path := filepath.Join(ms.dir, "bin") + ":" + systemPath
	cmd.Env = []string{"PATH=" + path, "HOME=" + filepath.Join(ms.dir, "home")}
	return cmd
}
