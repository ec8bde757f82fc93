//go:build system || long

package resources

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"clusd/conformance/documents"
	"clusd/conformance/nodes"
	"clusd/internal/testkit/need"
)

// machine is one of the computers in the documentation, with the documented address.
type machine struct {
	*nodes.Machine
	name    string
	address string
	shared  string
}

// machines boots machines with the addresses 192.0.2.11, 192.0.2.12 and so on.
func machines(t *testing.T, names ...string) map[string]*machine {
	t.Helper()
	booted := nodes.StartNamedMachines(t, strings.Fields(strings.ToLower(strings.Join(names, " ")))...)
	list := make(map[string]*machine)
	for i, name := range names {
		list[name] = &machine{Machine: booted.Hosts[i], name: name, address: fmt.Sprintf("192.0.2.%d/24", 11+i), shared: booted.Shared()}
		list[name].furnish(t)
	}
	return list
}

// apt stands in for "apt install ./clusd_NEW_amd64.deb". It replaces the binary with a copy.
const apt = `#!/bin/sh
test "$1" = install && cd /usr/local/bin && cp clusd new && mv new clusd
`

// furnish gives a machine that has just booted its address, the disks that all machines share, and
// the directories of the package.
func (m *machine) furnish(t *testing.T) {
	t.Helper()
	m.WriteFile(t, "/usr/local/bin/apt", apt)
	m.Must(t, fmt.Sprintf(`ip addr flush dev eth0
ip addr add %s dev eth0
printf '127.0.0.1 localhost\n127.0.1.1 %s\n' >/etc/hosts
echo 'Defaults env_keep += "RESTIC_*"' >>/etc/sudoers
mkdir -p /etc/clusd /var/lib/clusd /dev/disk %s/disk
mount --bind %[3]s/disk /dev/disk`, m.address, m.Name, m.shared))
}

// clusctl returns the path of clusctl, which `make build` puts beside clusd.
func clusctl() string { return filepath.Join(filepath.Dir(nodes.Clusd()), "clusctl") }

// command prepares a bash command with a clean environment and the password on standard input.
func (m *machine) command(line string) *exec.Cmd {
	cmd := m.Command("bash", "-c", line)
	cmd.Env = append(cmd.Env, "RESTIC_REPOSITORY=/root/restic", "RESTIC_PASSWORD="+nodes.Password)
	cmd.Stdin = strings.NewReader(nodes.Password + "\n")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // watch sends SIGINT to the group
	return cmd
}

func (m *machine) run(line string) (string, error) {
	out, err := m.command(line).CombinedOutput()
	return unitLinks.ReplaceAllString(string(out), ""), err
}

// watch runs a command until printed accepts its output, and then sends SIGINT as Ctrl-C would.
func (m *machine) watch(line string, printed func(string) bool) (string, error) {
	path := filepath.Join(m.shared, "printed")
	file, err := os.Create(path)
	if err != nil {
		return "", err
	}
	defer file.Close() // the command has its own descriptor
	cmd := m.command(line)
	cmd.Stdout, cmd.Stderr = file, file
	if err = cmd.Start(); err != nil {
		return "", err
	}
	var out []byte
	err = nodes.Poll(context.Background(), nodes.Patience, func() (err error) {
		if out, err = os.ReadFile(path); err == nil && !printed(string(out)) {
			err = errors.New("not yet")
		}
		return err
	})
	err = errors.Join(err, syscall.Kill(-cmd.Process.Pid, syscall.SIGINT))
	_ = cmd.Wait() // nsenter exits at once, but the command may take longer
	return string(out), errors.Join(err, nodes.Poll(context.Background(), nodes.Patience, func() error {
		if err := syscall.Kill(-cmd.Process.Pid, 0); !errors.Is(err, syscall.ESRCH) {
			return fmt.Errorf("%s: still runs after Ctrl-C (%w)", line, err)
		}
		return nil
	}))
}

var (
	docs, _ = filepath.Abs("../../docs")
	token   = regexp.MustCompile(`(?m)^\S{40,}$`)
	// unitLinks matches what systemctl enable and disable print. The pages leave that out.
	unitLinks = regexp.MustCompile(`(?m)^(Created symlink|Removed) ["']?/etc/systemd/.*\n`)
)

// confirmed answers the questions of clusctl, which asks only on a terminal. The emergency pages
// leave --yes out, so that a reader sees the question.
var confirmed = strings.NewReplacer("clusctl clone promote ", "clusctl clone promote --yes ", "clusctl backup restore ", "clusctl backup restore --yes ")

// followPage runs the commands of a documentation page on the machines. If sections are named, it
// runs only their commands. It skips the commands for other machines.
func followPage(t *testing.T, all map[string]*machine, page string, sections ...string) {
	t.Helper()
	steps, err := documents.Read("../../docs/" + page)
	if err != nil {
		t.Fatal(err)
	}
	steps = slices.DeleteFunc(steps, func(s documents.Step) bool {
		return all[s.Machine] == nil || sections != nil && !slices.Contains(sections, s.Section)
	})
	if len(steps) == 0 {
		t.Fatalf("%s has no commands for %q in the sections %q", page, slices.Sorted(maps.Keys(all)), sections)
	}
	for _, title := range sections {
		if !slices.ContainsFunc(steps, func(s documents.Step) bool { return s.Section == title }) {
			t.Fatalf("%s has no commands in the section %q", page, title)
		}
	}
	given := "TOKEN"
	for _, s := range steps {
		m := all[s.Machine]
		var out string
		nodes.Wait(t, func() error {
			line := strings.ReplaceAll(confirmed.Replace(s.Command), "TOKEN", given)
			if s.Endless {
				out, err = m.watch(line, func(out string) bool { return s.Wrong(out, nil) == "" })
			} else {
				out, err = m.run(line)
			}
			wrong := s.Wrong(out, err)
			switch {
			case wrong == "":
				return nil
			case s.Looks(), strings.Contains(s.Command, "clusctl clone show "):
				return errors.New(wrong)
			}
			t.Fatal(s.Machine, ": ", wrong)
			return nil
		})
		if strings.Contains(s.Command, "clusctl login") {
			m.lengthenLease(t)
		}
		t.Logf("%s$ %s%s", s.Machine, s.Command, out)
		if printed := token.FindString(out); printed != "" {
			given = printed
		}
	}
}

// singleNode forms a cluster on one machine by following configuration.md, and then runs more
// commands there.
func singleNode(t *testing.T, more string) map[string]*machine {
	t.Helper()
	all := machines(t, "NODE1")
	all["NODE1"].must(t, "ln -s '"+docs+"' .")
	followPage(t, all, "reference/configuration.md")
	all["NODE1"].must(t, more)
	all["NODE1"].must(t, "clusctl login --host 192.0.2.11 --user admin")
	return all
}

// The examples for programs, services and OCF agents work.
func TestProgramDocuments(t *testing.T) {
	all := singleNode(t, "")
	followPage(t, all, "reference/types-generic.md")
	nodes.Wait(t, func() error { // agents are read in the background
		_, err := all["NODE1"].run("clusctl type list -o name | grep -qx ocf:heartbeat:nginx")
		return err
	})
	followPage(t, all, "reference/types-ocf.md")
}

// The examples for storage bring real resources online.
func TestStorageDocument(t *testing.T) {
	all := singleNode(t, `mkdir -p /dev/disk/by-id /mnt/witness /etc/shop
mount -t tmpfs nfs /proc/fs && mkdir /proc/fs/nfsd && echo 8 >/proc/fs/nfsd/threads # a server that runs, if the kernel has one
touch /etc/ssl/private/shop.key
truncate -s 128M /dev/disk/by-id/wwn-0x5000c500a1b2c3d{1..4}`)
	node := all["NODE1"]
	node.must(t, `tar -chf - /bin/sleep $(ldd /bin/sleep | grep -o '/[^ ]*') 2>/dev/null | podman import --change 'CMD ["/bin/sleep","7777"]' - docker.io/library/nginx`)
	followPage(t, all, "reference/types-storage.md")
	followPage(t, all, "reference/types-shares.md")
	followPage(t, all, "reference/witnesses.md")
	followPage(t, all, "reference/types-virtual-machine.md")
	followPage(t, all, "reference/types-container.md")
	followPage(t, all, "reference/checkpoints.md")
	t.Run("LVM", func(t *testing.T) {
		_, err := os.Stat("/dev/mapper/control")
		need.Kernel(t, "the device mapper", err)
		followPage(t, map[string]*machine{"LVM": node}, "reference/types-storage.md")
	})
	node.must(t, "systemctl stop clusd") // releases the loop devices
}

func (m *machine) must(t *testing.T, command string) {
	t.Helper()
	if out, err := m.run(command); err != nil {
		t.Fatalf("%s$ %s: %v\n%s", m.name, command, err, out)
	}
}

// lengthenLease sets a lease of 10 s, because a busy machine is too slow for a short one.
func (m *machine) lengthenLease(t *testing.T) {
	t.Helper()
	nodes.Wait(t, func() error {
		out, err := m.run("clusctl cluster set SameSubnetThreshold=40 && clusd status")
		if err == nil && !strings.Contains(out, "lease 10s") {
			err = errors.New(out)
		}
		return err
	})
}
