//go:build system || long

package witness

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/oiweiwei/go-msrpc/dcerpc"
	"github.com/oiweiwei/go-msrpc/msrpc/cmrp/clusapi3/v3"
	"github.com/oiweiwei/go-msrpc/ssp"
	"github.com/oiweiwei/go-msrpc/ssp/credential"
	"github.com/oiweiwei/go-msrpc/ssp/gssapi"

	"clusd/conformance/nodes"
	"clusd/internal/api/location"
	"clusd/internal/testkit/need"
	"clusd/internal/testkit/storetest"
	"clusd/opnums/client"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

// An administrator sets, replaces and removes witnesses. Each case begins without one.
func TestAdministration(t *testing.T) {
	shared := start(t, 2, "standard")
	for _, s := range []struct {
		name string
		run  func(*cluster)
	}{
		{"share", administerShare},
		{"DFS", administerDFS},
		{"disk", administerDisk},
		{"cloud", administerCloud},
		{"Set-ClusterQuorum", setClusterQuorum},
		{"restore", restoreWithWitness},
	} {
		if !t.Run(s.name, func(t *testing.T) {
			c := &cluster{shared.Cluster, t}
			s.run(c)
			c.must("quorum", "witness", "--remove")
			if out := c.must("quorum") + c.must("resource", "list"); strings.Contains(strings.ToLower(out), "witness") {
				t.Errorf("the witness has left traces:\n%s", out)
			}
			if err := c.Nodes[0].CheckStatus("1 of 1 votes needed"); err != nil {
				t.Error(err)
			}
		}) {
			return
		}
	}
}

// refuses checks that a store does not become the witness, and returns the explanation.
func (c *cluster) refuses(l location.Location, want ...string) (out string) {
	c.tb.Helper()
	c.wait(func() (err error) {
		if out, err = c.tryWitness(l); err == nil {
			c.tb.Fatalf("%s was accepted:\n%s", l, out)
		}
		return lacks(out, want...)
	})
	c.tb.Log(out)
	return out
}

// keepsSecret checks that a credential is in no output and no file of a node.
func (c *cluster) keepsSecret(resource string, secret location.Secret) {
	c.tb.Helper()
	all := c.must("resource", "show", resource, "-o", "json") + c.must("export", "Cluster Group") +
		c.must("quorum", "-o", "json")
	for _, n := range c.Nodes {
		c.check(filepath.WalkDir(n.Dir, func(path string, d os.DirEntry, _ error) error {
			if info, err := d.Info(); err == nil && info.Mode().IsRegular() && info.Size() <= 128<<20 {
				data, _ := os.ReadFile(path) // the node may have removed it
				if text := string(data); strings.Contains(text, string(secret)) || strings.Contains(text, string(proplist.AppendText(nil, string(secret)))) {
					return errors.New(path + " has the credential")
				}
			}
			return nil
		}))
	}
	if strings.Contains(all, string(secret)) {
		c.tb.Errorf("clients can read the credential:\n%s", all)
	}
}

// awaitMetric waits until a series is positive on some node, or until it is zero on some node.
func (c *cluster) awaitMetric(series string, positive bool) {
	c.tb.Helper()
	c.wait(func() (all error) {
		for _, n := range c.Nodes {
			value, err := n.Metric(series)
			if err == nil && value > 0 == positive {
				return nil
			}
			all = errors.Join(all, err, fmt.Errorf("%s is %v on %s", series, value, n))
		}
		return all
	})
}

func administerShare(c *cluster) {
	const name = location.TypeShare
	dir, share := directory(c).Location, served(storetest.Samba)(c).Location
	missing, wrong := dir, share
	missing.Address, wrong.Key = dir.Address+"/none", "wrong"
	c.refuses(missing, "NODE1, NODE2: ", "no such file or directory")
	c.refuses(wrong, "NODE1, NODE2: log on as")
	server, _, _ := share.UNC()
	c.check(c.Nodes[1].Host.Drop("tcp sport " + server[strings.Index(server, ":")+1:]))
	if out := c.refuses(share, "NODE2: "); strings.Contains(out, "NODE1") {
		c.tb.Errorf("NODE1 is blamed too: %s", out)
	}
	c.check(c.Network.Heal())
	c.shows("would make "+dir.Address+" the witness", "quorum", "witness", "--share", dir.Address, "--dry-run")
	c.shows("would lose quorum", "whatif", "down", c.WaitLeader(c.tb).Name)

	c.setWitness(dir)
	c.check(lacks(c.setWitness(share), `as resource "`+name+`"`)) // it takes the name of the one that it replaces
	c.shows("Witness: "+share.Address+", healthy, has a vote", "quorum")
	c.shows(name+" Online", "resource", "list")
	c.shows("survives the loss of any one node", "status")
	c.shows("would keep quorum", "whatif", "witness")
	c.shows("only its credentials can change", "resource", "set", name, "SharePath="+dir.Address)
	c.keepsSecret(name, share.Key)
	c.awaitMetric("clusd_witness_healthy", true)
	c.awaitMetric(`clusd_witness_latency_seconds{node="NODE2"}`, true)
	c.awaitMetric(`clusd_witness_operations_total{kind="read"}`, true)

	c.must("resource", "set", name, "Password=wrong")
	c.shows(name+" Failed", "resource", "list")
	c.shows("log on as", "events")
	c.awaitMetric("clusd_witness_healthy", false)
	c.awaitMetric("clusd_witness_failures_total", true)
	c.setWitness(share)
	c.shows(name+" Online", "resource", "list")
}

func administerDisk(c *cluster) {
	need.Programs(c.tb, "mkfs.ext4", "e2fsck")
	used, empty := storetest.Disk(c.tb), storetest.Disk(c.tb)
	c.check(nodes.Command("", "mkfs.ext4", "-q", used.Address))
	c.shows("signature of ext4", "quorum", "witness", "--disk", used.Address, "--dry-run")
	c.refuses(used, "ext4")
	c.check(nodes.Command("", "e2fsck", "-fn", used.Address))
	c.setWitness(empty)
	c.shows("Disk Witness Online", "resource", "list")
	c.shows("only its credentials can change", "resource", "set", "Disk Witness", "MountPoint=/mnt")

	// The group of an unfenced node's disk stays offline, but a witness must not hold up its group.
	lost, survivor := c.Nodes[0], c.Nodes[1]
	c.must("group", "move", "Cluster Group", lost.Name, "--wait", "--yes")
	c.check(lost.KillAll())
	c.shows("Cluster Group Online "+survivor.Name, "group", "list")
	c.check(lost.Start())
	c.awaitRedundant()
}

func administerCloud(c *cluster) {
	blob := served(storetest.Azurite)(c).Location
	c.must("cluster", "timing", "fast")
	c.refuses(blob, "too slow for the lease of 1s", "SameSubnetThreshold=", "--adjust-timing")
	c.setWitness(blob, "--adjust-timing")
	c.shows("the witness needs", "cluster", "timing", "fast")
	c.must("cluster", "timing", "standard")
	c.keepsSecret(location.TypeCloud, blob.Key)

	const validateCredentials, updateToken = 0x0020e1, 0x4020e6
	token := storetest.Signature(c.tb, blob, time.Now().AddDate(2, 0, 0))
	input := func(token string) []byte {
		text := func(name, s string) proplist.Property {
			return proplist.One(name, proplist.SyntaxSZ, proplist.AppendText(nil, s))
		}
		return proplist.Append(nil, []proplist.Property{text("PrimaryToken", token), text("AccountName", blob.User), text("EndpointInfo", blob.Address)})
	}
	c.control(client.Types, validateCredentials, input(token), nil)
	c.control(client.Types, validateCredentials, input(strings.Replace(token, "sig=", "sig=AAAA", 1)), win32.ErrQuorumDiskNotFound)
	c.control(client.Resources, updateToken, input(token), nil)
	c.keepsSecret(location.TypeCloud, location.Secret(token))
	c.awaitRedundant()
	checkExpiry(c, blob)
}

// control sends a control code to the type Cloud Witness, or to the resource of that name.
func (c *cluster) control(class *client.Class, function uint32, in []byte, want error) {
	c.tb.Helper()
	c.wait(func() error {
		return c.Network.Do(func() error {
			host := fmt.Sprint(c.Nodes[0].Address(), ":", nodes.EndpointMapperPort)
			cl, err := client.Dial(c.tb.Context(), client.Config{Nodes: []string{host}, User: nodes.User, Password: nodes.Password})
			if err != nil {
				return err
			}
			defer func() { _ = cl.Close() }()
			err = cl.With(class, location.TypeCloud, func(o *client.Object) error { _, failed := o.Control(function, in); return failed })
			if !errors.Is(err, want) {
				return errors.Join(fmt.Errorf("control code %#x has another result than expected", function), err)
			}
			return nil
		})
	})
}

// setClusterQuorum makes the calls that [MS-CMRP] gives for a witness, with go-msrpc.
func setClusterQuorum(c *cluster) {
	const name, withWitness = "Witness", 0x400
	dir := directory(c)
	c.must("resource", "create", name, "--group", "Cluster Group", "--type", location.TypeShare, "SharePath="+dir.Address)
	c.must("resource", "online", name, "--wait")

	n, ctx := c.Nodes[0], context.WithoutCancel(c.tb.Context())
	conn, err := dcerpc.Dial(ctx, n.Address(), dcerpc.WithEndpoint(fmt.Sprintf("ncacn_ip_tcp:[%d]", nodes.RPCPort)), dcerpc.WithDialer(n), dcerpc.WithTimeout(nodes.Patience))
	c.check(err)
	defer func() { _ = conn.Close(ctx) }()
	secure := gssapi.NewSecurityContext(ctx, gssapi.WithCredential(credential.NewFromPassword(nodes.User, nodes.Password)),
		gssapi.WithMechanismFactory(ssp.SPNEGO), gssapi.WithMechanismFactory(ssp.NTLM))
	api, err := clusapi3.NewClusapi3Client(secure, conn, dcerpc.WithSeal(), dcerpc.WithNDR20())
	c.check(err)
	opened, err := api.OpenResource(ctx, &clusapi3.OpenResourceRequest{ResourceName: name}) // it mistakes every handle for an error
	if opened == nil || opened.Status != 0 {
		c.tb.Fatalf("open the resource: %+v, %v", opened, err)
	}
	for _, size := range []uint32{withWitness, 0, withWitness} {
		c.wait(func() error {
			_, failed := api.SetQuorumResource(ctx, &clusapi3.SetQuorumResourceRequest{Resource: opened.Return, MaxQuorumLogSize: size})
			return failed
		})
		got, failed := api.GetQuorumResource(ctx, &clusapi3.GetQuorumResourceRequest{})
		if c.check(failed); got.MaxQuorumLogSize != size || (got.ResourceName == name) != (size != 0) {
			c.tb.Fatalf("after setting the size %d: %+v", size, got)
		}
		if size == 0 {
			if out := c.must("quorum"); strings.Contains(out, "witness") {
				c.tb.Errorf("the call has returned while the witness votes:\n%s", out)
			}
			if err := n.CheckStatus("1 of 1 votes needed"); err != nil {
				c.tb.Error(err)
			}
		} else {
			c.awaitRedundant()
		}
	}
	c.must("resource", "offline", name, "--wait", "--yes")
	c.shows("ERROR_CORE_RESOURCE", "resource", "rm", name, "--yes")
}

// restoreWithWitness restores the cluster from a backup, which has the witness and its password.
func restoreWithWitness(c *cluster) {
	share, file := served(storetest.Samba)(c).Location, filepath.Join(c.tb.TempDir(), "cluster.clusbak")
	c.setWitness(share)
	c.must("backup", "create", file)
	c.must("quorum", "witness", "--remove")
	c.check(nodes.Each(c.Nodes, (*nodes.Node).KillAll))
	out, err := c.Nodes[0].Clusd("", "restore", "cluster", file, "--confirm", c.Nodes[0].Name, "--start")
	c.check(err, lacks(out, "witness still votes for the other nodes"), c.Nodes[0].Start(), c.Nodes[1].StartWith("run", "--prevent-quorum"))
	c.awaitRedundant()
	c.shows("Witness: "+share.Address+", healthy, has a vote", "quorum")
}
