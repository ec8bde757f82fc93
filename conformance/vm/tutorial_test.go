//go:build long

package vm

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/conformance/documents"
)

// tutorialSlowdown lets emulated guests keep the timing profile standard.
const tutorialSlowdown = 6

// provision makes a guest what the tutorial asks for. The argument is the reader's public key.
const provision = `
printf '192.0.2.1%%s node%%s\n' 1 1 2 2 3 3 >>/etc/hosts
echo '192.0.2.20 workstation' >>/etc/hosts
echo 'reader ALL=(root) NOPASSWD: ALL' >/etc/sudoers.d/reader
echo 'APT::Get::Assume-Yes "true";' >/etc/apt/apt.conf.d/reader
cp /opt/test/clusd_*.deb ~reader
install -d ~reader/.ssh
echo '%s' >~reader/.ssh/authorized_keys
echo "* $(cat /etc/ssh/ssh_host_ed25519_key.pub)" >/etc/ssh/ssh_known_hosts
systemctl start ssh`

// reader follows the tutorial.
type reader struct {
	nodes       []*guest
	workstation *guest
	exported    string // the workstation's export command
	password    string // of the database
}

func bootFreshGuests(t *testing.T) *reader {
	t.Helper()
	h, begun := newHardware(t, "fresh.img", tutorialSlowdown), time.Now()
	r := &reader{workstation: h.boot(t, "workstation", 20)}
	for i := range byte(3) {
		r.nodes = append(r.nodes, h.boot(t, fmt.Sprint("node", i+1), 11+i))
	}
	all := append(slices.Clone(r.nodes), r.workstation)
	t.Cleanup(func() { saveJournals(h.logs, all) })
	for _, g := range all {
		g.await(t, eventReady, begun)
	}
	parallel(t, all, func(*guest) string { return "useradd --create-home --shell /bin/bash --password '*' reader" })
	key := r.workstation.run(t, "%s", asReader("mkdir .ssh; ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519; cat .ssh/id_ed25519.pub"))
	parallel(t, all, func(*guest) string { return fmt.Sprintf(provision, key) })
	r.workstation.run(t, "dpkg -i /opt/test/clusd_*.deb")
	return r
}

// asReader returns a script that runs another in the reader's login shell.
func asReader(script string) string {
	return "runuser --login reader --command '" + strings.ReplaceAll(script, "'", `'\''`) + "'"
}

// follow runs a step on its machines, and compares the output with the page.
func (r *reader) follow(t *testing.T, step documents.Step) error {
	t.Helper()
	line := strings.ReplaceAll(step.Command, "SECRET", r.password)
	if strings.HasPrefix(line, "export ") {
		r.exported = line
	}
	g := r.workstation
	switch step.Machine {
	case "WORKSTATION":
		line = r.exported + line
	case "NODE1":
		g = r.nodes[0]
	case "EACH":
		parallel(t, r.nodes, func(*guest) string { return asReader(line) })
		return nil
	default:
		t.Fatalf("there is no machine %q", step.Machine)
	}
	out, err := g.try("%s", asReader(line))
	if wrong := step.Wrong(out, err); wrong != "" {
		return errors.New(wrong)
	}
	if found := regexp.MustCompile(`PGPASSWORD=(\S+)`).FindStringSubmatch(out); found != nil {
		r.password = found[1]
	}
	t.Logf("%s$ %s%s", g.name, step.Command, out)
	return nil
}

// The tutorial works as it is displayed, with the package, apt and systemd.
func testTutorial(t *testing.T) {
	steps, err := documents.Read("../../docs/tutorial/getting-started.md")
	if err != nil || len(steps) < 9 {
		t.Fatalf("%d steps, %v", len(steps), err)
	}
	r := bootFreshGuests(t)
	for _, step := range steps {
		if step.Section == "See it fail over" && strings.Contains(step.Command, " stop ") {
			r.workstation.run(t, "%s", asReader("clusctl clone show shop | grep -w primary | grep NODE1"))
		}
		waits := strings.Contains(step.Command, "SELECT item") || step.Section == "Validate" // the page says so
		began := time.Now()
		for err = r.follow(t, step); err != nil && waits && time.Since(began) < timeout; err = r.follow(t, step) {
			time.Sleep(3 * time.Second)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	r.workstation.run(t, "curl --insecure --fail --silent --show-error https://192.0.2.10:3347/")
}
