package devcluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/devcluster/lan"
	"clusd/cmd/clusd/internal/exit"
	"clusd/cmd/clusd/internal/smb"
	"clusd/internal/api/recording"
	"clusd/internal/frontend/ops"
	"clusd/internal/host/dnsdomain"
	"clusd/opnums/client"
	"clusd/opnums/proplist"
)

// offer is the part of a demo that offers its cluster to the machine's network.
type offer struct {
	network *lan.Network
	cluster netip.Addr
	nodes   []netip.Addr
	spare   netip.Addr // for the roles of the test script; invalid if the user has named none

	// set by prepare
	suffix       string // of the full names
	scriptShared bool   // the nodes' shares have the test script
}

// openOffer checks the machine and the addresses, and creates the network for a number of nodes.
func openOffer(ctx context.Context, addresses string, nodes int) (*offer, error) {
	addrs, err := lan.ParseAddresses(addresses)
	if err != nil {
		return nil, exit.Errorf(exit.Usage, "%w", err)
	}
	o, needed := &offer{cluster: addrs[0]}, 1+nodes
	switch len(addrs) {
	case needed + 1:
		o.spare = addrs[needed]
		fallthrough
	case needed:
		o.nodes = addrs[1:needed]
	default:
		return nil, exit.Errorf(exit.Usage, "name %d addresses, not %d: the cluster's and one for each node (--nodes %d); one more may follow for a role",
			needed, len(addrs), nodes)
	}
	if os.Geteuid() != 0 {
		return nil, exit.Errorf(exit.Access, "only root can offer a cluster to the network: use sudo")
	}
	if err = smb.CheckMachine(ctx); err != nil {
		return nil, exit.Errorf(exit.Config, "Windows' tools need SMB, but %w", err)
	}
	o.network, err = lan.Open(ctx, addrs, o.nodes)
	return o, err
}

// prepare returns when Windows' tools can use the running cluster, and their calls are recorded.
func (o *offer) prepare(ctx context.Context, cluster *observer) error {
	err := retry(ctx, startTimeout, func() error { return cluster.call(ctx, o.setUpName) })
	if err != nil {
		return fmt.Errorf("bring the cluster's name online on %s: %w", o.cluster, err)
	}
	if err = retry(ctx, startTimeout, o.checkPorts); err != nil {
		return fmt.Errorf("wait for the ports of Windows' tools: %w", err)
	}
	if err = o.shareScript(cluster.dirs); err != nil {
		return fmt.Errorf("share %s: %w", testScript, err)
	}
	err = retry(ctx, startTimeout, func() error {
		return cluster.call(ctx, func(c *client.Client) error {
			_, failed := ops.StartRecording(c, recording.MaxDuration)
			return failed
		})
	})
	if err != nil {
		return fmt.Errorf("start the recording: %w", err)
	}
	return nil
}

// setUpName gives the cluster's name a suffix. It fails unless the name is online. In the machine's
// DNS domain, the full names could hide real machines from the client.
func (o *offer) setUpName(c *client.Client) error {
	const getFQDN = 0x3d // CLUSCTL_CLUSTER_GET_FQDN, [MS-CMRP] 3.1.4.3.7.2
	err := c.With(client.Groups, "Cluster Group", func(g *client.Object) error {
		state, _, failed := g.State()
		if failed == nil && state != "Online" {
			failed = fmt.Errorf("its group is %s; the address may be in use, or a router may answer for it by proxy ARP", state)
		}
		return failed
	})
	if err != nil {
		return err
	}
	zone := client.Property{Name: "DnsZone", Private: true, Syntax: proplist.SyntaxSZ}
	if err = zone.SetText(dnsdomain.Fallback); err != nil {
		return err
	}
	err = c.With(client.Resources, "Cluster Name", func(r *client.Object) error { return r.SetProperties([]client.Property{zone}) })
	if err != nil && !errors.Is(err, client.Later) {
		return err
	}
	name, err := c.Cluster().Text(getFQDN)
	_, o.suffix, _ = strings.Cut(name, ".")
	return err
}

// checkPorts connects to the ports that a node may open after it has reported readiness.
func (o *offer) checkPorts() error {
	const smbPort, wsmanPort = 445, 5985
	for _, addr := range append([]netip.Addr{o.cluster}, o.nodes...) {
		for _, port := range []uint16{epmPort, smbPort, wsmanPort} {
			conn, err := net.DialTimeout("tcp", netip.AddrPortFrom(addr, port).String(), requestTimeout)
			if err != nil {
				return err
			}
			conn.Close()
		}
	}
	return nil
}

const testScript = "Test-Clusd.ps1"

// shareScript copies the test script into the share of each node, if a package or the source tree
// of this program has it.
func (o *offer) shareScript(nodeDirs []string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	for _, dir := range []string{"../share/clusd/windows", "../packaging/windows"} {
		text, missing := os.ReadFile(filepath.Join(filepath.Dir(self), dir, testScript))
		if missing != nil {
			continue
		}
		for _, nodeDir := range nodeDirs {
			share := (&config.Config{Dir: nodeDir}).ReportsDir()
			err = errors.Join(err, os.WriteFile(filepath.Join(share, testScript), text, 0o600))
		}
		o.scriptShared = true
		break
	}
	return err
}
