package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"clusd/msrpc"
)

// learn asks the cluster where else it can be reached, and adds that behind the hosts that were given ([MS-CMRP] 3.2.3.3): where
// its nodes are, and its own name. That comes last, for it need not be known here.
func (c *Client) learn() error {
	cluster, _, err := c.ClusterName()
	if err != nil {
		return fmt.Errorf("name of the cluster: %w", err)
	}
	host, mapper, portErr := net.SplitHostPort(c.Node())
	if portErr != nil {
		host = c.Node()
	}
	found, err := c.elsewhereAt()
	if err != nil {
		return err
	}
	for _, name := range append(found, cluster) {
		if name == "" {
			continue
		}
		if c.cfg.Tickets != nil {
			name = besides(host, name)
		}
		if portErr == nil { // all nodes of a cluster have their endpoint mappers on the same port
			name = net.JoinHostPort(name, mapper)
		}
		if !slices.Contains(c.hosts, name) {
			c.hosts = append(c.hosts, name)
		}
	}
	return nil
}

// elsewhereAt lists an address of each node, then the further ones: each that does not answer costs a timeout. A node that tells none for
// clients has its name there. Those who log on with tickets need names.
func (c *Client) elsewhereAt() ([]string, error) {
	nodes, err := c.Names(Nodes)
	if err != nil || c.cfg.Tickets != nil {
		return nodes, err
	}
	interfaces, err := c.Names(Interfaces)
	if err != nil {
		return nil, err
	}
	at := map[string][]string{} // by nodes
	for _, name := range interfaces {
		if err := c.addresses(name, at); err != nil {
			return nil, err
		}
	}
	var first, further []string
	for _, node := range nodes {
		found := at[strings.ToLower(node)]
		if len(found) == 0 {
			found = []string{node}
		}
		first, further = append(first, found[0]), append(further, found[1:]...)
	}
	return append(first, further...), nil
}

// addresses adds those of an interface to its node's, unless its network is for the nodes alone.
func (c *Client) addresses(name string, at map[string][]string) error {
	var node, network string
	var found []string
	err := c.With(Interfaces, name, func(o *Object) error {
		list, err := o.list(getROCommon)
		for i := range list {
			switch p := &list[i]; p.Name {
			case "Node":
				node = strings.ToLower(p.Text())
			case "Network":
				network = p.Text()
			case "IPv4Addresses", "IPv6Addresses":
				found = append(found, texts(p.Data)...)
			}
		}
		return err
	})
	if err != nil || network == "" {
		return err
	}
	return c.With(Networks, network, func(o *Object) error {
		const forClients = 2 // of its Role
		list, err := o.list(getCommon)
		if !slices.ContainsFunc(list, func(p Property) bool { return p.Name == "Role" && len(p.Data) > 0 && number(p.Data)&forClients == 0 }) {
			at[node] = append(at[node], slices.DeleteFunc(found, linkLocal)...)
		}
		return err
	})
}

// linkLocal tells whether an address means something on one machine only.
func linkLocal(address string) bool {
	a, err := netip.ParseAddr(address)
	return err != nil || a.IsLinkLocalUnicast()
}

// besides is the name of a machine in the same domain as a host, as realms write it.
func besides(host, name string) string {
	if _, domain, ok := strings.Cut(host, "."); ok {
		name += "." + domain
	}
	return strings.ToLower(name)
}

// Do runs a function of calls; when the connection or the node is lost in it, again at another node ([MS-CMRP] 3.2.4.6). So what it
// does must be safe to do twice, or say what it met (ERROR_OBJECT_ALREADY_EXISTS and the like).
func (c *Client) Do(ctx context.Context, fn func() error) error {
	for left := 2 * len(c.hosts); ; left-- {
		if c.rpc == nil {
			if err := c.connect(ctx); err != nil {
				return &lost{err} // there was one
			}
		}
		err := fn()
		if left <= 1 || ctx.Err() != nil || !elsewhere(err) {
			return err
		}
		_ = c.Close() // it is of no use any more
		c.at = (c.at + 1) % len(c.hosts)
	}
}

// Lost tells whether a connection was lost: the server may have done what it was asked for.
func Lost(err error) bool {
	var l *lost
	return errors.As(err, &l)
}

// reconnectOn are the codes on which a client of version 3 goes on at another node ([MS-CMRP] 3.2.4.6).
var reconnectOn = []Status{1702, 1717, 1722, 1723, 1726, 1727, 1747, 1753, 1775, 1825, clusterNodeDown, clusterNodeNotReady, clusterNodeShuttingDown}

// elsewhere tells whether another node may do better. Faults are what the runtime of Windows shows as those codes.
func elsewhere(err error) bool {
	if Lost(err) || errors.Is(err, msrpc.ErrNotRegistered) {
		return true
	}
	if f := msrpc.Fault(0); errors.As(err, &f) {
		return slices.Contains([]msrpc.Fault{msrpc.FaultUnkIf, msrpc.FaultServerTooBusy, msrpc.FaultContextMismatch, msrpc.FaultSecPackage}, f)
	}
	var s Status
	return errors.As(err, &s) && slices.Contains(reconnectOn, s)
}

// Unready tells whether the nodes that were asked are there, or were until now, but none takes calls at the moment.
func Unready(err error) bool { return elsewhere(err) && !Refused(err) }
