//go:build system || long

package resources

import (
	"errors"
	"regexp"
	"strings"
	"testing"

	"clusd/conformance/nodes"
)

// The manual's procedures for a lost majority and a lost witness work as they are displayed. The
// lost node and the witness are a majority of the old epoch, which makes their return dangerous.
func TestEmergencyDocuments(t *testing.T) {
	all := machines(t, "NODE1", "NODE2", "NODE3", "WITNESS")
	chosen, survivor, lost, witness := all["NODE1"], all["NODE2"], all["NODE3"], all["WITNESS"]
	chosen.form(t, survivor, lost)
	followPage(t, map[string]*machine{"WITNESS": witness, "NODE1": chosen}, "guides/quorum.md") // it also takes the vote from NODE2
	chosen.must(t, `set -e
clusctl group create Web
clusctl resource create Server --group Web --type 'Generic Application' CommandLine='/bin/sleep 7777'
clusctl group move Web NODE3 --wait --yes
clusctl group online Web --wait`)
	chosen.await(t, "clusd status", `(?m)^\S+ +WITNESS .* yes `)

	lost.cutPower(t)
	witness.cutPower(t)
	survivor.await(t, "clusd status", "^NODE2: .*(without a lease|not active)")
	const page = "guides/quorum-lost.md"
	followPage(t, map[string]*machine{"SURVIVOR": chosen, "UNCHOSEN": survivor, "CHOSEN": chosen, "RETURNING": survivor}, page)
	followPage(t, map[string]*machine{"RETURNING": lost}, page)
	followPage(t, map[string]*machine{"RETURNING": witness, "RECOVERED": chosen}, page)
	lost.await(t, "clusd status", "^NODE3: active.*\n.*epoch 2\n")
	chosen.await(t, "clusctl group list", `Web +Online +NODE1`)

	witness.cutPower(t)
	followPage(t, map[string]*machine{"MEMBER": chosen, "ARBITER": witness}, "guides/node-lost.md")
	chosen.await(t, "clusctl status", "all is well")
}

// The page for a lost node starts a group that waits for the power-off, and brings the node back.
// TestDocuments replaces a node and evicts one.
func TestNodeLostDocument(t *testing.T) {
	all := machines(t, "NODE1", "NODE2", "NODE3")
	running, lost := all["NODE1"], all["NODE3"]
	running.form(t, all["NODE2"], lost)
	running.must(t, `set -e
clusctl group create Web WaitForPowerOff=1
clusctl resource create Server --group Web --type 'Generic Application' CommandLine='/bin/sleep 7777'
clusctl group move Web NODE3 --wait --yes
clusctl group online Web --wait`)
	lost.cutPower(t)
	running.await(t, "clusctl status", `was\s+lost\s+without\s+being\s+fenced`)
	followPage(t, map[string]*machine{"RUNNING": running, "LOST": lost}, "guides/node-lost.md")
}

// server stands for an administrator's service, and is also its Generic Script. Files in /run
// inject its faults.
const server = `cat >/usr/local/bin/server <<'END' && chmod 755 /usr/local/bin/server
#!/bin/sh
case $1 in
online) cat /run/server.conf && touch /run/server.up ;;
offline | terminate) [ ! -e /run/server.hangs ] && rm -f /run/server.up ;;
isalive) [ -e /run/server.up ] ;;
stop) rm -f /run/server.up /run/server.hangs ;;
*) exit 3 ;;
esac
END`

// newServer returns the only node of a cluster, with the offline group Web of group-stuck.md.
func newServer(t *testing.T) *machine {
	t.Helper()
	node := machines(t, "NODE1")["NODE1"]
	node.must(t, server)
	node.form(t)
	node.must(t, `set -e
clusctl group create Web
clusctl resource create Server --group Web --type 'Generic Script' ScriptFilepath=/usr/local/bin/server`)
	return node
}

// The page for a stuck group finds the cause of a failed start, and starts the group after the fix.
func TestFailedStartDocument(t *testing.T) {
	node := newServer(t)
	node.must(t, "clusctl group online Web")
	node.await(t, "clusctl status", `group "Web" is Failed`)
	followPage(t, map[string]*machine{"FAILED": node}, "guides/group-stuck.md")
	node.await(t, "clusctl resource logs Server", "server.conf: No such file")
	node.must(t, "touch /run/server.conf")
	followPage(t, map[string]*machine{"FIXED": node}, "guides/group-stuck.md")
}

// form creates a cluster on the machine, joins the others, and waits until it is healthy. Root
// needs no account there.
func (m *machine) form(t *testing.T, others ...*machine) {
	t.Helper()
	m.must(t, "clusd form --name CLUS1 --node "+m.name+" --addr "+m.ip()+" && systemctl start clusd")
	for _, other := range others {
		other.must(t, "clusd join "+m.ip()+" --token "+m.newToken(t)+" --node "+other.name+" --addr "+other.ip()+" && systemctl start clusd")
	}
	healthy := "all is well"
	if len(others) > 1 {
		healthy += "\n  survives the loss of any one node"
	}
	m.await(t, "clusctl status", healthy)
}

func (m *machine) ip() string {
	address, _, _ := strings.Cut(m.address, "/")
	return address
}

func (m *machine) newToken(t *testing.T) string {
	t.Helper()
	out, err := m.run("clusd token create")
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return token.FindString(out)
}

// await repeats a harmless command until its output matches a regular expression.
func (m *machine) await(t *testing.T, command, pattern string) {
	t.Helper()
	want := regexp.MustCompile(pattern)
	nodes.Wait(t, func() error {
		if out, err := m.run(command); !want.MatchString(out) {
			return errors.Join(err, errors.New(m.name+"$ "+command+": no "+pattern+" in\n"+out))
		}
		return nil
	})
}

// lose kills all processes of the machine at once.
func (m *machine) lose(t *testing.T) {
	t.Helper()
	if err := m.CutPower(); err != nil {
		t.Fatal(err)
	}
}

// cutPower kills the machine and boots it again with its database and configuration. The service
// does not start.
func (m *machine) cutPower(t *testing.T) {
	t.Helper()
	m.must(t, "systemctl disable --no-reload clusd")
	m.lose(t)
	if err := m.Boot(); err != nil {
		t.Fatal(err)
	}
	m.furnish(t)
}
