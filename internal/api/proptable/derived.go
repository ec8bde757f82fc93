package proptable

import "strings"

// Derived returns the writable private properties of a resource type for which the server reports a
// value in use that is not stored.
func Derived(resourceType string) []string { return derived[strings.ToLower(resourceType)] }

var derived = map[string][]string{
	"ip address":               {"Address", "Network", "SubnetMask"},
	"ipv6 address":             {"Network", "PrefixLength"},
	"network name":             {"DnsName", "Name"},
	"distributed network name": {"DnsName", "Name"},
	"file server":              {"Name"},
	"physical disk":            {"DiskIdGuid", "DiskIdType", "DiskSignature", "Signature"},
}
