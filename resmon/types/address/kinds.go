// Package address implements the resource types by which clients find a service: IP Address and
// IPv6 Address, which move between the nodes' interfaces, and Network Name and Distributed Network
// Name, which are registered in DNS.
//
// It runs one goroutine for each online address, each DHCP lease and each name that is registered
// in DNS. Each ends before Offline, Terminate or Close of its instance returns.
package address

import (
	"math"

	"clusd/resmon/types"
)

// Kinds returns the types of this package.
func Kinds() []types.Kind {
	kinds := []types.Kind{
		{Code: addressType{}, Info: types.Info{Name: typeIPv4, Check: checkIPv4, OneOf: []string{"Address", "EnableDhcp"}, Properties: []types.Property{
			types.Text("Address"), types.Text("SubnetMask"), types.Text("Network"),
			types.YesNo("EnableDhcp"), types.YesNo("OverrideAddressMatch"), types.Text("IgnoreARPFrom"),
			number("EnableNetBIOS", 1, 2), number("ProbePort", 0, math.MaxUint16), number("ProbeFailureThreshold", 0, math.MaxUint32),
			types.Shown(types.Text("DhcpAddress")), types.Shown(types.Text("DhcpServer")), types.Shown(types.Text("DhcpSubnetMask")),
			types.Shown(time64("LeaseExpiresTime")), types.Shown(time64("LeaseObtainedTime")),
		}}},
		{Code: addressType{}, Info: types.Info{Name: typeIPv6, Check: checkIPv6, Properties: []types.Property{
			types.Must("Address"), types.Text("Network"), number("PrefixLength", 0, 128),
		}}},
		{Code: nameType{}, Info: types.Info{Name: typeName, Check: checkName, OneOf: []string{"Name", "DnsName"}, Properties: append([]types.Property{
			types.Number("ADAware", math.MaxUint32), types.YesNo("PublishPTRRecords"), types.YesNo("RemapPipeNames"), types.YesNo("RequireDNS"),
			types.Number("TimerCallbackAdditionalThreshold", 5), types.Text("VcoContainer"), types.Text("CryptoContainerGUID"),
			types.List("ExcludeNetworks"), types.List("InUseNetworks"), types.YesNo("DeleteVcoOnResCleanup"),
			types.Shown(types.Number("StatusNetBIOS", unknown)),
		}, names()...)}},
		{Code: nameType{}, Info: types.Info{Name: typeDistributed, Check: checkName, OneOf: []string{"Name", "DnsName"}, Properties: append([]types.Property{
			types.Text("ExcludeNetworks"), types.Shown(types.List("InUseNetworks")), types.YesNo("DisableClones"),
		}, names()...)}},
	}
	for i := range kinds {
		kinds[i].LooksAlive, kinds[i].IsAlive = types.DefaultLooksAlive, types.DefaultIsAlive
		kinds[i].Suspendable = true
	}
	return kinds
}

// The type names, the same as on Windows.
const (
	typeIPv4        = "IP Address"
	typeIPv6        = "IPv6 Address"
	typeName        = "Network Name"
	typeDistributed = "Distributed Network Name"
)

// unknown is the value of a status property that has not been determined.
const unknown = math.MaxUint32

// names returns the properties that both name types have. The last three do not exist on Windows,
// where Active Directory supplies that information.
func names() []types.Property {
	return []types.Property{
		types.Text("Aliases"), types.Text("DnsName"), types.Text("Name"),
		types.Shown(types.Text("CreatingDC")), types.Shown(types.Text("DnsSuffix")), types.Shown(types.Text("ObjectGUID")),
		types.Number("HostRecordTTL", defaultTTL), types.YesNo("RegisterAllProvidersIP"),
		types.Shown(types.Number("StatusDNS", unknown)), types.Shown(types.Number("StatusKerberos", unknown)),
		types.Shown(time64("LastDNSUpdateTime")),
		types.Shown(types.Property{Name: "ResourceData", Format: types.Binary, Default: []byte(nil)}),
		types.Text("DnsServer"), types.Text("DnsZone"), types.Text("DnsKeyFile"),
	}
}

func number(name string, fallback, limit uint32) types.Property {
	return types.Property{Name: name, Format: types.DWORD, Default: fallback, Max: limit}
}

// time64 returns a property that holds a FILETIME.
func time64(name string) types.Property {
	return types.Property{Name: name, Format: types.QWORD, Default: uint64(0)}
}
