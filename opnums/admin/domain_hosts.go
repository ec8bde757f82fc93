package admin

import (
	"cmp"
	"errors"
	"net/netip"
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/engine"
	"clusd/internal/cluster/domainjoin"
	"clusd/internal/host/dnsupdate"
	"clusd/opnums/win32"
)

// This file reads the names and addresses that a joined cluster registers in DNS.

const defaultRecordTTL = 1200 // seconds, as on Windows

// clientAddresses returns the addresses of a node on the networks that are open to clients. Node 0
// stands for all nodes.
func clientAddresses(interfaces []schema.NetworkInterface, node uint32) (list []netip.Addr) {
	const clientRole = 2
	for _, i := range interfaces {
		if i.Role&clientRole != 0 && (node == 0 || i.Node == node) {
			list = append(list, i.Addresses...)
		}
	}
	return reachable(list)
}

// reachable sorts addresses, and drops those that mean nothing to another machine.
func reachable(list []netip.Addr) []netip.Addr {
	list = slices.DeleteFunc(list, func(a netip.Addr) bool { return !a.IsGlobalUnicast() })
	slices.SortFunc(list, netip.Addr.Compare)
	return slices.Compact(list)
}

// addHost adds a network name to the names for DNS, unless a file server registers it.
func (s *Session) addHost(tx *registry.Tx, r *entry, w *domainjoin.Wanted) error {
	served, err := s.hasFileServer(tx, r)
	if err != nil {
		return err
	}
	name, err := engine.ReadNetName(tx, r.id)
	if err != nil {
		return err
	}
	p := name.Properties
	h := domainjoin.Host{
		Label: cmp.Or(p.Text("DnsName"), p.Text("Name")), Resource: r.id, Aliases: name.Aliases, Zone: p.Text("DnsZone"),
		Reverse: p.Number("PublishPTRRecords") == 1, TTL: defaultRecordTTL, Status: unknownDNSStatus,
	}
	if ttl, ok := p.Get("HostRecordTTL").(uint32); ok {
		h.TTL = ttl
	}
	if status, ok := p.Get(schema.ValDNSStatus).(uint32); ok {
		h.Status = status
	}
	switch file := p.Text("DnsKeyFile"); {
	case strings.TrimSpace(p.Text("DnsServer")) == "":
		h.Sender = domainjoin.SendsNothing
	case file == "":
		h.Sender = domainjoin.SendsUnsigned
	default:
		h.Sender = domainjoin.SendsSigned
		w.KeyFiles = append(w.KeyFiles, file)
	}
	if h.Label == "" || served {
		return nil
	}
	h.Addresses, err = s.hostAddresses(tx, r, &name)
	w.Records = append(w.Records, h)
	return err
}

const unknownDNSStatus = 1<<32 - 1 // the default of StatusDNS

// hostAddresses returns the addresses of a network name, or none while it is offline. The cluster's
// own name leads to all nodes if it has no address.
func (s *Session) hostAddresses(tx *registry.Tx, r *entry, name *engine.NetName) ([]netip.Addr, error) {
	core, err := tx.String(registry.Root, schema.ValNameResource)
	if err != nil {
		return nil, err
	}
	if registry.SameName(core, r.id) && len(name.Providers) == 0 && name.Nodes == nil {
		interfaces, failed := schema.NetworkInterfaces(tx)
		return clientAddresses(interfaces, 0), failed
	}
	if state, failed := s.resourceState(tx, r); failed != nil || state != failover.ResourceOnline {
		return nil, failed
	}
	resources, err := s.catalog(tx, schema.ClassResource)
	if err != nil {
		return nil, err
	}
	list := slices.Clone(name.Nodes)
	for id, address := range name.Providers {
		provider, ok := resources.id(id)
		if !ok {
			continue
		}
		state, failed := s.resourceState(tx, provider)
		if failed != nil {
			return nil, failed
		}
		if state == failover.ResourceOnline || name.Properties.Number("RegisterAllProvidersIP") == 1 {
			list = append(list, address)
		}
	}
	return reachable(list), nil
}

// registerName implements RESOURCE_NETNAME_REGISTER_DNS_RECORDS ([MS-CMRP] 3.1.4.3.1.31). The
// cluster sends the records if the name's resource host has no server, or is refused.
func registerName() controlRow {
	const noServers = win32.Status(9852) // DNS_ERROR_NO_DNS_SERVERS
	row := handledByType(netNameType)
	askHost := row.then
	row.then = func(x *controlOp) ([]byte, error) {
		out, refusal := askHost(x)
		unsent := errors.Is(refusal, noServers) || errors.Is(refusal, win32.Status(dnsupdate.StatusRefused))
		if !unsent || x.domain == nil {
			return out, refusal
		}
		var w domainjoin.Wanted
		if err := x.View(func(tx *registry.Tx) error { return x.addHost(tx, x.entry, &w) }); err != nil || len(w.Records) == 0 {
			return nil, cmp.Or(err, refusal)
		}
		status, err := x.domain.Register(x.ctx, w.Records[0])
		switch {
		case errors.Is(err, domainjoin.ErrNotRegistered):
			return nil, refusal
		case err == nil && status != 0:
			return nil, refusef(win32.Status(status), "the domain's DNS has not registered %q: clusctl status names the cause", x.name)
		}
		return nil, err
	}
	return row
}
