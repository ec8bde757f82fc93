package domainjoin

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/host/dnsupdate"
)

// This file decides which names the cluster registers in the domain's DNS. registrar.go sends them.

// Sender says what the properties of a network name make its resource host send to DNS.
type Sender int

// The values of Sender.
const (
	SendsNothing  Sender = iota // DnsServer is not set
	SendsUnsigned               // only DnsKeyFile is not set
	SendsSigned
)

// Host is a network name or a node that the domain's DNS should resolve.
type Host struct {
	Label     string       // without the domain
	Addresses []netip.Addr // none while the name is offline, which keeps its records
	TTL       uint32       // seconds
	Node      bool         // a machine, whose records are right whoever has made them

	// Only a network name has these.
	Resource string // its ID
	Aliases  []string
	Reverse  bool   // its addresses get PTR records
	Zone     string // its property DnsZone
	Sender   Sender
	Status   uint32 // its property StatusDNS
}

// ErrNotRegistered means that the cluster leaves the records of a name to others.
var ErrNotRegistered = errors.New("the cluster does not register the name")

// sendsElsewhere reports whether the name's resource host registers it in a zone other than this.
func (h *Host) sendsElsewhere(zone string) bool {
	return h.Sender != SendsNothing && dns.CanonicalName(h.Zone) != zone
}

// fallsToCluster reports whether the cluster must register a name of its domain, because the name's
// resource host does not or cannot.
func (h *Host) fallsToCluster(l *ledger, zone string) bool {
	_, registered := l.Records[fullName(h.Label, zone)]
	unsignedFails := registered || h.Status == dnsupdate.StatusRefused
	return h.Sender == SendsNothing || h.Sender == SendsUnsigned && unsignedFails
}

func fullName(label, zone string) string { return dns.CanonicalName(label + "." + zone) }

// recordSet holds the records that one name in DNS should have. Without any, the name is to go.
type recordSet struct {
	name    string
	host    *Host
	records []dns.RR
}

// String returns all that decides the outcome for the name.
func (s recordSet) String() string { return fmt.Sprint(s.records, s.host.Node) }

// recordSets returns the records of a host: its addresses first, then aliases and PTR records.
func (h *Host) recordSets(zone string) []recordSet {
	header := func(name string, kind uint16) dns.RR_Header {
		return dns.RR_Header{Name: name, Rrtype: kind, Class: dns.ClassINET, Ttl: h.TTL}
	}
	own := recordSet{name: fullName(h.Label, zone), host: h}
	var others []recordSet
	for _, alias := range h.Aliases {
		name := fullName(alias, zone)
		others = append(others, recordSet{name, h, []dns.RR{&dns.CNAME{Hdr: header(name, dns.TypeCNAME), Target: own.name}}})
	}
	for _, a := range h.Addresses {
		if a.Is4() {
			own.records = append(own.records, &dns.A{Hdr: header(own.name, dns.TypeA), A: a.AsSlice()})
		} else {
			own.records = append(own.records, &dns.AAAA{Hdr: header(own.name, dns.TypeAAAA), AAAA: a.AsSlice()})
		}
		if name, err := dns.ReverseAddr(a.String()); err == nil && h.Reverse {
			others = append(others, recordSet{name, h, []dns.RR{&dns.PTR{Hdr: header(name, dns.TypePTR), Ptr: own.name}}})
		}
	}
	return append([]recordSet{own}, others...)
}

// plan is what a pass has to do in DNS.
type plan struct {
	hosts    []*Host     // whose records are sent
	sets     []recordSet // the names that go, and then those of hosts
	released []string    // names whose records a resource host keeps from now on
}

// planRecords compares the hosts with the ledger. If two hosts want one name, the first gets it.
func planRecords(hosts []Host, l *ledger, zone string) (p plan) {
	kept, released, wanted := map[string]bool{}, map[string]bool{}, map[string]bool{}
	var sets []recordSet
	for i := range hosts {
		h := &hosts[i]
		label := strings.ToLower(h.Label)
		if h.sendsElsewhere(zone) {
			continue
		}
		switch {
		case !h.fallsToCluster(l, zone):
			released[label] = true
		case len(h.Addresses) == 0:
			kept[label] = true
		default:
			p.hosts = append(p.hosts, h)
			for _, set := range h.recordSets(zone) {
				if !wanted[set.name] {
					wanted[set.name] = true
					sets = append(sets, set)
				}
			}
		}
	}
	for name, own := range l.Records {
		if wanted[name] || kept[own.Host] {
			continue
		}
		if released[own.Host] {
			p.released = append(p.released, name)
		} else {
			p.sets = append(p.sets, recordSet{name: name, host: &Host{Label: own.Host}})
		}
	}
	slices.SortFunc(p.sets, func(a, b recordSet) int { return cmp.Compare(a.name, b.name) })
	p.sets = append(p.sets, sets...)
	return p
}

// Register sends the records of an online network name again, and returns its new StatusDNS. The
// error may be ErrNotRegistered.
func (s *Service) Register(ctx context.Context, h Host) (status uint32, err error) {
	if s.cfg.Member.current() == nil {
		return 0, ErrNotRegistered
	}
	err = s.inTurn(ctx, registry.Who{Call: "domain"}, &s.reads, func(op *operation) error {
		l, failed := op.ledger()
		if failed != nil {
			return failed
		}
		g := op.newRegistrar()
		if len(planRecords([]Host{h}, l, g.zone).hosts) == 0 {
			return ErrNotRegistered
		}
		g.refresh = true
		g.send(plan{hosts: []*Host{&h}, sets: h.recordSets(g.zone)})
		status = dnsupdate.Status(g.results[&h])
		return nil
	})
	return status, err
}

// show stores the result of a registration in the properties of a network name.
func (h *Host) show(tx *registry.Tx, result error, sent bool) error {
	key, err := parametersOf(tx, h.Resource)
	if err != nil || key == 0 {
		return err
	}
	if result == nil && sent {
		const epoch = 116444736000000000 // 1970 as a FILETIME
		now := uint64(tx.Time().UnixNano()/100) + epoch
		err = tx.SetValue(key, schema.ValDNSUpdated, registry.TypeQWord, binary.LittleEndian.AppendUint64(nil, now))
	}
	return errors.Join(err, tx.SetDWord(key, schema.ValDNSStatus, dnsupdate.Status(result)))
}

// hideRegistrations removes StatusDNS from the names whose resource host does not set it.
func hideRegistrations(tx *registry.Tx) error {
	resources, err := schema.Objects(tx, schema.ClassResource)
	if err != nil {
		return err
	}
	for _, r := range resources {
		key, err := parametersOf(tx, r.ID)
		if err != nil {
			return err
		}
		if key == 0 {
			continue
		}
		server, err := tx.String(key, "DnsServer")
		if err == nil && server == "" {
			if _, err = tx.Value(key, schema.ValDNSStatus); err == nil {
				err = tx.DeleteValue(key, schema.ValDNSStatus)
			}
		}
		if err != nil && !errors.Is(err, registry.ErrNotFound) {
			return err
		}
	}
	return nil
}
