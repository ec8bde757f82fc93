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
	chosen.must(t, `set -e
clusd form --name CLUS1 --node NODE1 --addr 192.0.2.11
systemctl start clusd
clusd user add admin`)
	chosen.await(t, "clusctl login --host 192.0.2.11 --user admin", "^Saved in")
	for _, m := range []*machine{survivor, lost} {
		address, _, _ := strings.Cut(m.address, "/")
		m.must(t, "clusd join 192.0.2.11 --token "+chosen.newToken(t)+" --node "+m.name+" --addr "+address+" && systemctl start clusd")
	}
	followPage(t, map[string]*machine{"WITNESS": witness, "NODE1": chosen}, "quorum.md") // it also takes the vote from NODE2
	chosen.must(t, `set -e
clusctl group create Web
clusctl resource create Server --group Web --type 'Generic Application' CommandLine='/bin/sleep 7777'
clusctl group move Web NODE3 --wait --yes
clusctl group online Web --wait`)
	chosen.await(t, "clusd status", `(?m)^\S+ +WITNESS .* yes `)

	lost.cutPower(t)
	witness.cutPower(t)
	survivor.await(t, "clusd status", "^NODE2: .*(without a lease|not active)")
	followPage(t, map[string]*machine{"SURVIVOR": chosen, "UNCHOSEN": survivor, "CHOSEN": chosen, "RETURNING": survivor}, "cluster.md")
	for _, m := range []*machine{lost, witness} {
		followPage(t, map[string]*machine{"RETURNING": m}, "cluster.md")
	}
	chosen.await(t, "clusctl status", "all is well")
	lost.await(t, "clusd status", "^NODE3: active.*\n.*epoch 2\n")
	chosen.await(t, "clusctl group list", `Web +Online +NODE1`)

	witness.cutPower(t)
	followPage(t, map[string]*machine{"MEMBER": chosen, "ARBITER": witness}, "backup.md")
	chosen.await(t, "clusctl status", "all is well")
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
	if err := m.host.KillAll(); err != nil {
		t.Fatal(err)
	}
}

// cutPower kills the machine and boots it again with its database and configuration. The service
// does not start.
func (m *machine) cutPower(t *testing.T) {
	t.Helper()
	m.must(t, "cp /etc/clusd/clusd.yaml .") // /etc is in memory
	m.lose(t)
	_ = m.holder.Wait() // it was killed
	if err := m.boot(); err != nil {
		t.Fatal(err)
	}
	m.must(t, "cp clusd.yaml /etc/clusd")
}
