//go:build long

package resources

import (
	"regexp"
	"strings"
	"testing"

	"clusd/internal/testkit/advice"
	"clusd/internal/testkit/need"
)

// The page's steps bring the addresses and a database back after a move to another subnet. Until
// then, status says what to do.
func TestSubnetDocument(t *testing.T) {
	need.Programs(t, "psql")
	node := machines(t, "NODE1")["NODE1"]
	node.must(t, "clusd form --name CLUS1 --node NODE1 --addr 192.0.2.11 --ip 192.0.2.10/24 && systemctl start clusd && clusd user add admin")
	node.await(t, "clusctl status", "all is well")
	created, err := node.run("clusctl postgres create shop --address 192.0.2.100/24")
	connect := regexp.MustCompile(`PGPASSWORD=.*`).FindString(created)
	if err != nil || connect == "" {
		t.Fatalf("%v\n%s", err, created)
	}
	node.must(t, `set -e
systemctl stop clusd
ip address flush dev eth0
ip address add 198.51.100.11/24 dev eth0
sed -i s/192.0.2.11/198.51.100.11/ /etc/clusd/clusd.yaml
systemctl start clusd`)
	node.await(t, "clusctl status -o json", `resource \\"shop-address\\" failed .*set property Address to an address in one of`)
	node.await(t, "clusctl status -o json", `rejects clients from 198.51.100.0/24 .*clusctl clone set shop Allow=`)
	followPage(t, map[string]*machine{"MOVED": node}, "guides/operations.md")
	node.must(t, "ip address show eth0 | grep -F 198.51.100.10/32") // beside the node's own /24
	node.must(t, "clusctl status --host 198.51.100.10")
	node.await(t, strings.ReplaceAll(connect, "192.0.2.", "198.51.100.")+" -Atc 'SELECT 6 * 7'", `(?m)^42$`)
}

// The pages for emergencies work one after the other on a cluster with a database and a shared disk.
// Both keep their data.
func TestEmergencyDocumentsWithData(t *testing.T) {
	need.Programs(t, "psql", "runuser", "mkfs.ext4")
	all := machines(t, "NODE1", "NODE2", "NODE3")
	one, two, three := all["NODE1"], all["NODE2"], all["NODE3"]
	one.form(t, two, three)
	one.must(t, `set -e
mkdir /root/files && touch /root/files/kept
truncate -s 16M /dev/disk/web && mkfs.ext4 -q -d /root/files /dev/disk/web
clusctl group create Web
clusctl resource create Disk --group Web --type 'Physical Disk' Device=/dev/disk/web MountPoint=/mnt/web
clusctl group move Web NODE3 --wait --yes
clusctl group online Web --wait
clusctl postgres create shop --address 192.0.2.100/24
runuser -u postgres -- psql -c 'CREATE TABLE kept (n int)'`)
	whole := func() {
		t.Helper()
		one.await(t, "clusctl status", "all is well")
		two.await(t, "runuser -u postgres -- psql -Atc 'SELECT count(*) FROM kept'", `(?m)^0$`)
		one.must(t, "clusctl group move Web NODE1 --wait --yes && test -e /mnt/web/kept")
	}

	three.cutPower(t)
	one.await(t, "clusctl status", `was\s+lost\s+without\s+being\s+fenced`)
	followPage(t, map[string]*machine{"RUNNING": one, "LOST": three}, "guides/node-lost.md")
	whole()

	one.await(t, "clusd status", `(?m)(^\S+ +NODE. .* yes .*\n){2}^\S+ +NODE. .* yes `)
	two.cutPower(t)
	three.cutPower(t)
	one.await(t, "clusd status", "^NODE1: .*(without a lease|not active)")
	followPage(t, map[string]*machine{"SURVIVOR": one, "CHOSEN": one, "RETURNING": two}, "guides/quorum-lost.md")
	followPage(t, map[string]*machine{"RETURNING": three}, "guides/quorum-lost.md")
	var clusctl advice.Clusctl = func(args ...string) (string, error) {
		out, err := one.Command("clusctl", args...).Output()
		return string(out), err
	}
	if err := clusctl.Follow(t.Context(), "no-primary", "NODE=NODE1", "--yes"); err != nil {
		t.Fatal(err)
	}
	followPage(t, map[string]*machine{"RECOVERED": one}, "guides/quorum-lost.md")
	whole()

	one.must(t, "clusctl backup create cluster.clusbak")
	three.must(t, "systemctl disable --now clusd")
	followPage(t, map[string]*machine{"FIRST": one, "OTHER": two}, "guides/restore.md")
	followPage(t, map[string]*machine{"OTHER": three, "RESTORED": one, "DATABASE": one}, "guides/restore.md")
	two.await(t, "runuser -u postgres -- psql -Atc 'SELECT pg_is_in_recovery()'", `(?m)^t$`)
	followPage(t, map[string]*machine{"RUNNING": two, "STANDBY": two}, "guides/no-primary.md")
	whole()
	one.must(t, "clusctl group offline Web --wait --yes") // releases the loop device
}
