//go:build system || long

package setup

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"clusd/conformance/documents"
	"clusd/conformance/nodes"
	"clusd/internal/testkit/need"
)

// apt stands in for apt, because the machines have the programs already. It starts Debian's own
// PostgreSQL server, as that package does. `make test-vm` installs the real packages.
const apt = `#!/bin/sh
test "$*" = "install ./clusd_%s_amd64.deb postgresql" && systemctl enable --now postgresql
`

// reader follows the tutorial.
type reader struct {
	*nodes.Machines
	exported string // the workstation's export command
	password string // of the database
}

// follow runs a step on its machines, and compares the output with the page.
func (r *reader) follow(t *testing.T, step documents.Step) error {
	t.Helper()
	addresses := strings.NewReplacer("192.0.2.100", "10.79.0.100", "192.0.2.10", "10.79.0.110", "SECRET", r.password)
	line := addresses.Replace(step.Command)
	if strings.HasPrefix(line, "export ") {
		r.exported = line
	}
	var commands []*exec.Cmd
	switch step.Machine {
	case "WORKSTATION":
		commands = append(commands, r.Command("bash", "-c", r.exported+line))
	case "NODE1":
		commands = append(commands, r.Hosts[0].Command("bash", "-c", line))
	case "EACH":
		for _, m := range r.Hosts {
			commands = append(commands, m.Command("bash", "-c", line))
		}
	default:
		t.Fatalf("there is no machine %q", step.Machine)
	}
	for _, cmd := range commands {
		out, err := cmd.CombinedOutput()
		if wrong := step.Wrong(strings.ReplaceAll(string(out), "10.79.0.", "192.0.2."), err); wrong != "" {
			return errors.New(wrong)
		}
		if found := regexp.MustCompile(`PGPASSWORD=(\S+)`).FindSubmatch(out); found != nil {
			r.password = string(found[1])
		}
		t.Logf("%s$ %s%s", step.Machine, step.Command, out)
	}
	return nil
}

// The tutorial works as it is displayed, on machines with systemd and sshd.
func TestTutorial(t *testing.T) {
	need.Programs(t, "psql")
	steps, err := documents.Read("../../docs/tutorial/getting-started.md")
	version, unread := os.ReadFile("../../VERSION")
	if err = errors.Join(err, unread); err != nil || len(steps) < 9 {
		t.Fatalf("%d steps, %v", len(steps), err)
	}
	r := &reader{Machines: nodes.StartMachines(t, 3)}
	for _, m := range r.Hosts {
		m.WriteFile(t, "/usr/local/bin/apt", fmt.Sprintf(apt, strings.TrimSpace(string(version))))
	}
	for _, step := range steps {
		if step.Section == "See it fail over" && strings.Contains(step.Command, " stop ") {
			expect(t, r.Command("sh", "-c", "clusctl clone show shop | grep -w primary"), 0, "NODE1")
		}
		if strings.Contains(step.Command, "SELECT item") || step.Section == "Validate" { // the page says to wait
			nodes.Wait(t, func() error { return r.follow(t, step) })
		} else if err = r.follow(t, step); err != nil {
			t.Fatal(err)
		}
	}
	expect(t, r.Command("curl", "--insecure", "--fail", "https://10.79.0.110:3347/"), 0)
}
