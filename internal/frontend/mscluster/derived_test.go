package mscluster

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/disks"
	"clusd/internal/winproto/cim"
	"clusd/opnums/admin"
	"clusd/opnums/property"
	"clusd/opnums/proplist"
)

// withPairs sets properties in a list from "NAME=VALUE;...". A value that is a number is a DWORD.
func withPairs(list []proplist.Property, pairs string) []proplist.Property {
	for pair := range strings.FieldsFuncSeq(pairs, func(r rune) bool { return r == ';' }) {
		name, text, _ := strings.Cut(pair, "=")
		p := proplist.One(name, proplist.SyntaxSZ, registry.EncodeSZ(text))
		if n, err := strconv.ParseUint(text, 10, 32); err == nil {
			p = proplist.One(name, proplist.SyntaxDWord, registry.EncodeDWord(uint32(n)))
		}
		list = append(slices.DeleteFunc(list, func(old proplist.Property) bool { return old.Name == name }), p)
	}
	return list
}

// parameters runs fn on the key Parameters of a resource.
func (f *fixture) parameters(r admin.Object, fn func(*registry.Tx, registry.KeyID) error) {
	f.Helper()
	f.ok(f.db.Update(f.Context(), registry.Who{}, func(tx *registry.Tx) error {
		key, err := tx.OpenKey(r.Key, schema.KeyParameters)
		if err != nil {
			return err
		}
		return fn(tx, key)
	}))
}

// wantPrivate checks the private properties of the resource R in ClusAPI and in WMI.
func (f *fixture) wantPrivate(r admin.Object, pairs string) {
	f.Helper()
	list, err := f.admin.Properties(r, property.Private, false)
	f.ok(err)
	inst := f.get(`MSCluster_Resource="R"`).Get(privateProperties).(*cim.Instance)
	for _, want := range withPairs(nil, pairs) {
		v := decode(want.Values[0], typeOfSyntax(want.Values[0].Syntax))
		same := func(p proplist.Property) bool {
			return p.Name == want.Name && slices.Equal(p.Values[0].Data, want.Values[0].Data)
		}
		if got := inst.Get(want.Name); got != v || !slices.ContainsFunc(list, same) {
			f.Errorf("%s is %v in WMI, want %v; as wanted in ClusAPI: %t", want.Name, got, v, slices.ContainsFunc(list, same))
		}
	}
}

// derivedCase creates a resource with set, and lets its type publish. It then sends a change, alone
// or within all that it has read.
type derivedCase struct {
	title, kind, set, published string
	send                        string
	all                         bool
	want                        string
	unstored                    string // names
}

func derivedCases() []derivedCase {
	const ip, name, disk = "IP Address", admin.TypeNetworkName, admin.TypePhysicalDisk
	const address, network = "Address=10.0.0.9", "Network=Cluster Network 1;SubnetMask=255.255.255.0"
	const device, found = "Device=/srv/a.img", disks.DetectedDevice + "=/srv/a.img;" + disks.DetectedID + "="
	const guid = "{00112233-4455-6677-8899-aabbccddeeff}"
	return []derivedCase{
		{"only Name", name, "Name=SHOP", "", "", true, "Name=SHOP;DnsName=SHOP", "DnsName"},
		{"only DnsName", admin.TypeDistributedName, "DnsName=a-shop-with-a-long-name", "", "", true, "Name=A-SHOP-WITH-A-L", "Name"},
		{"renamed in a whole list", name, "Name=SHOP", "", "Name=NEW", true, "Name=NEW;DnsName=NEW", "DnsName"},
		{"renamed and kept in DNS", name, "Name=SHOP", "", "Name=NEW;DnsName=SHOP", false, "Name=NEW;DnsName=SHOP", ""},
		{"network", ip, address, "", "", true, network, "Network SubnetMask"},
		{"probe port", ip, address, "", address + ";ProbePort=62000;" + network, false, network + ";ProbePort=62000", "Network SubnetMask"},
		{"placeholder address", ip, address, "", "Address=169.254.1.1;OverrideAddressMatch=1;EnableDhcp=0;" + network, false, network, ""},
		{"moved off all networks", ip, address, "", "Address=192.0.2.9;OverrideAddressMatch=1", true, network, ""},
		{"no network", ip, "Address=192.0.2.9", "", "", false, "Network=;SubnetMask=", "Network"},
		{"lease", ip, "EnableDhcp=1;Network=Cluster Network 1", "DhcpAddress=10.0.0.7;DhcpSubnetMask=255.0.0.0", "", true, "Address=10.0.0.7;SubnetMask=255.0.0.0", "Address"},
		{"IPv6", "IPv6 Address", "Address=2001:db8::9;Network=Cluster Network 1", "", "", true, "PrefixLength=64", "PrefixLength"},
		{"signature", disk, device, found + "77", "", true, "DiskIdType=0;DiskSignature=77;Signature=77", "DiskIdType DiskSignature"},
		{"GUID", disk, device + ";DiskSignature=5", found + guid, "", true, "DiskIdType=1;DiskSignature=0;DiskIdGuid=" + guid, "DiskIdGuid"},
		{"another device", disk, device, found + "77", "Device=/srv/b.img", true, "DiskIdType=5000;DiskSignature=0", "DiskSignature"},
	}
}

func (f *fixture) checkDerived(group admin.Object, c derivedCase) {
	r, err := f.admin.CreateResource(group, "R", c.kind, 0)
	f.ok(err)
	defer func() { f.ok(f.admin.DeleteResource(r)) }()
	f.ok(f.admin.SetProperties(r, property.Private, withPairs(nil, c.set)))
	for pair := range strings.FieldsFuncSeq(c.published, func(r rune) bool { return r == ';' }) {
		name, text, _ := strings.Cut(pair, "=")
		f.parameters(r, func(tx *registry.Tx, key registry.KeyID) error { return tx.SetString(key, name, text) })
	}
	var list []proplist.Property
	if c.all {
		list, err = f.admin.Properties(r, property.Private, false)
		f.ok(err)
	}
	f.ok(f.admin.SetProperties(r, property.Private, withPairs(list, c.send)))
	f.wantPrivate(r, c.want)
	f.parameters(r, func(tx *registry.Tx, key registry.KeyID) error {
		for name := range strings.FieldsSeq(c.unstored) {
			if _, missing := tx.Value(key, name); missing == nil {
				return fmt.Errorf("%s is stored", name)
			}
		}
		return nil
	})
}

func TestDerivedProperties(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	group, err := f.admin.CreateGroup("G", schema.GroupTypeUnknown)
	f.ok(err)
	for _, c := range derivedCases() {
		t.Run(c.title, func(t *testing.T) {
			sub := *f
			sub.TB = t
			sub.checkDerived(group, c)
		})
	}
}

// A file server shows the name that it depends on. A value that is set on its own stays when its
// source changes.
func TestDerivedFromProvider(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	group, err := f.admin.CreateGroup("G", schema.GroupTypeUnknown)
	f.ok(err)
	name, err := f.admin.CreateResource(group, "N", admin.TypeNetworkName, 0)
	f.ok(err)
	server, err := f.admin.CreateResource(group, "R", "File Server", 0)
	f.ok(err)
	f.ok(f.admin.AddDependency(server, name))
	f.ok(f.admin.SetProperties(name, property.Private, withPairs(nil, "DnsName=files")))
	f.wantPrivate(server, "Name=FILES")
	f.want("SELECT * FROM MSCluster_Resource WHERE PrivateProperties.Name='FILES' AND Type='File Server'", "Name", "R")
	f.ok(f.admin.SetProperties(server, property.Private, withPairs(nil, "Name=FILES")))
	f.ok(f.admin.SetProperties(name, property.Private, withPairs(nil, "DnsName=other")))
	f.wantPrivate(server, "Name=FILES")
}
