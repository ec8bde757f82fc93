package admin

import (
	"errors"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/opnums/win32"
)

// This file finds the DNS suffix that clients see. Windows' tools append it to the names of nodes,
// so it must not be empty outside a domain.

// machineDomain is an Engine that knows the DNS domain of its machine.
type machineDomain interface{ MachineDomain() string }

// machineDomainKey is the key under which a snapshot remembers that domain.
type machineDomainKey struct{}

// shownSuffix returns the DNS suffix of the network name r, or of the cluster if r is nil. It is the
// first of these that exists: the name's own, the domain of the machine account, the suffix of the
// cluster's name, and the domain of this machine.
func shownSuffix(s *Session, tx *registry.Tx, r *entry) (string, error) {
	core, err := s.coreName(tx)
	if errors.Is(err, win32.ErrResourceNotFound) {
		core, err = nil, nil
	}
	if err != nil {
		return "", err
	}
	for _, name := range []*entry{r, core} {
		if name == nil {
			continue
		}
		if suffix, failed := s.configuredSuffix(tx, name); failed != nil || suffix != "" {
			return suffix, failed
		}
	}
	if domain, failed := s.accountDomain(tx); failed != nil || domain != "" {
		return domain, failed
	}
	machine, ok := s.engine.(machineDomain)
	if !ok {
		return "", nil
	}
	return remember(s, machineDomainKey{}, func() (string, error) { return machine.MachineDomain(), nil })
}

// configuredSuffix returns the suffix that a network name has from its settings or from the domain
// of the machine account, or "".
func (c *Cluster) configuredSuffix(tx *registry.Tx, r *entry) (string, error) {
	for _, value := range []string{valDNSZone, schema.ValDNSSuffix} { // the type copies the first to the second later
		suffix, err := c.netName(tx, r, value)
		if suffix = strings.TrimSuffix(suffix, "."); err != nil || suffix != "" {
			return suffix, err
		}
	}
	return c.accountDomain(tx)
}

// valDNSZone is the private property with which an administrator sets the suffix of a network name.
const valDNSZone = "DnsZone"

// withSuffix joins a host's label and a suffix, either of which may be empty.
func withSuffix(label, suffix string) string {
	if label == "" || suffix == "" {
		return label
	}
	return label + "." + suffix
}

// domainValue returns the value of a property that depends on the domain, or nil if the stored value
// or the default applies. No event reports a change of these, because nodes may differ in them.
func (in *inputs) domainValue(name string) ([]byte, error) {
	const directoryAndDNS = 1 // CLUSTER_MGMT_POINT_TYPE_CNO of clusapi.h
	s, tx := in.session, in.object.Tx
	if in.entry == nil && name == "AdminAccessPoint" {
		domain, err := s.accountDomain(tx)
		if domain == "" {
			return nil, err
		}
		return registry.EncodeDWord(directoryAndDNS), err
	}
	if name != schema.ValDNSSuffix || in.object.Class != schema.ClassResource || !netNameType(s.types.of(in.entry.kind)) {
		return nil, nil
	}
	// The registry shows this value too, so it must not depend on the machine that answers.
	suffix, err := s.configuredSuffix(tx, in.entry)
	if suffix == "" {
		return nil, err
	}
	return registry.EncodeSZ(suffix), err
}
