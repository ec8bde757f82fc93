//go:build long

package realms

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"clusd/conformance/nodes"
	"clusd/internal/testkit/need"
	"clusd/internal/testkit/sambadc"
	"clusd/opnums/client"
)

// joinedCluster is a cluster in a domain. Its world has the clients and the controller, which also
// serves the witness's share.
type joinedCluster struct {
	*world
	cluster *nodes.Cluster
	dc      *sambadc.Controller
}

func newJoinedCluster(t *testing.T) *joinedCluster {
	t.Helper()
	need.Programs(t, "smbd", "winbindd", "nft")
	addr := nodes.ClientAddress(0).String()
	dc := sambadc.Provision(t, addr, "rpc", "s3fs", "winbindd", "dns")
	c := nodes.Start(t, nodes.Options{Interconnects: 1, Timing: "fast", Config: "auth: {domain_controllers: " + addr + "}\n"})
	w := *newWorld(t, "joined")
	etc := filepath.Join("/etc/netns", w.ns)
	hosts := fmt.Sprintf("%s node1\n%s node2\n%s node3\n%[1]s renamed\n%[1]s shop\n", c.Nodes[0].Address(), c.Nodes[1].Address(), c.Nodes[2].Address())
	link := filepath.Join("/etc/netns", c.Network.Clients)
	if err := errors.Join(os.WriteFile(etc+"/hosts", []byte(hosts), 0o644), os.Symlink(w.ns, link)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.Remove(link) })
	w.must("", "sed", "-i", "s/"+kdcAddr+"/"+addr+"/", etc+"/krb5.conf")
	w.ns = c.Network.Clients
	dc.AddShare("quorum")
	dc.Start(w.ns, "53", "135", "445")
	return &joinedCluster{&w, c, dc}
}

func (j *joinedCluster) ctl(command, want string) {
	j.t.Helper()
	j.asLocalUser(sambadc.Password, j.cluster.Nodes[0].Address(), nodes.User, nodes.Password, command, want)
}

func (j *joinedCluster) check(errs ...error) {
	j.t.Helper()
	if err := errors.Join(errs...); err != nil {
		j.t.Fatal(err)
	}
}

// awaitStatus waits until the cluster's status has a text, or lacks it.
func (j *joinedCluster) awaitStatus(text string, has bool) {
	j.t.Helper()
	nodes.Wait(j.t, func() error {
		if out := j.asLocalUser("", j.cluster.Nodes[0].Address(), nodes.User, nodes.Password, "status", "NODE1"); strings.Contains(out, text) != has {
			return errors.New(out)
		}
		return nil
	})
}

// admits waits until the domain's administrator gets a ticket for each host, and logs on with it.
func (j *joinedCluster) admits(hosts ...string) {
	j.t.Helper()
	cache := j.ticket(domainAdmin, adminPass)
	for _, host := range hosts {
		nodes.Wait(j.t, func() error {
			if out, err := j.rpcclient(cache, host, "seal,krb5", nameCommand); !strings.Contains(out, "ClusterName: ") {
				return errors.Join(err, errors.New(host+": "+out))
			}
			return nil
		})
	}
}

// reachDomain lets the nodes reach the KDC and the directory, or not. The share stays reachable.
func (j *joinedCluster) reachDomain(reach bool) {
	j.t.Helper()
	rules := "delete table inet domain"
	if !reach {
		rules = "table inet domain { chain input { type filter hook input priority 0; tcp dport { 88, 135, 389 } drop; }; }"
	}
	j.must(rules+"\n", "nft", "-f", "-")
}

// startShop starts a group with a network name, and waits until that name has its account.
func (j *joinedCluster) startShop() {
	j.t.Helper()
	j.cluster.Group(j.t, "Shop",
		nodes.Resource{Name: "Address", Type: "IP Address", Properties: []string{"Address=" + nodes.Free(0, 101).Addr().String(), "SubnetMask=255.255.255.0"}},
		nodes.Resource{Name: "Name", Type: "Network Name", Properties: []string{"Name=SHOP"}, DependsOn: []string{"Address"}})
	j.cluster.OnlineGroup(j.t, "Shop")
	j.admits("shop")
}

func TestJoinedCluster(t *testing.T) {
	j := newJoinedCluster(t)
	c := j.cluster
	first, second, third := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	j.ctl("node evict NODE3 --yes", "")
	j.check(third.AwaitExit())
	j.ctl("cluster domain join corp.example", "is a member")
	j.admits("node1", "node2")

	t.Log("a share witness logs on with the cluster's account, also at a cold start with a new password")
	j.ctl(`quorum witness --adjust-timing --share \\`+nodes.ClientAddress(0).String()+`\quorum`, "is the witness")
	j.ctl("cluster domain leave --yes", "logs on with the cluster's account")
	j.ctl("cluster domain passwd", "has a new password")
	j.startShop()
	j.reachDomain(false)
	j.check(first.Crash(), second.Crash(), first.Restart(), second.Restart())
	c.WaitOnline(t, "Shop", nil)

	t.Log("without a controller, a name fails over on the witness's vote, and status names the cause")
	c.Move(t, "Shop", second)
	c.WaitOnline(t, "Shop", second)
	j.awaitStatus("the domain cannot be reached", true)
	j.check(second.Crash())
	c.WaitOnline(t, "Shop", first)

	t.Log("a node starts alone")
	j.check(first.Stop(), first.Start())
	c.WaitOnline(t, "Shop", first)

	t.Log("a new node and a new name of the cluster get their services")
	j.reachDomain(true)
	j.check(second.Restart(), third.Join(first), third.Start())
	c.WaitActive(t)
	c.Offline(t, "Cluster Name")
	c.Must(t, func(cl *client.Client) error { return cl.RenameCluster("RENAMED") })
	j.admits("node3", "renamed")
	j.awaitStatus("domain", false)
}
