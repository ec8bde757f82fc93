package recorder

import (
	"strings"

	"clusd/internal/api/recording"
	"clusd/internal/text/redact"
)

// This file lists the texts that a recording may have. Every other text is withheld, so a new
// parameter or property is safe until it is listed here. List none that can hold a command, options,
// a URL or free text.

// set is a set of names that ignores case.
type set map[string]bool

// newSet returns the set of the names in a list with commas.
func newSet(list string) set {
	s := set{}
	for name := range strings.SplitSeq(list, ",") {
		s[strings.ToLower(strings.TrimSpace(name))] = true
	}
	return s
}

func (s set) has(name string) bool { return s[strings.ToLower(name)] }

// harmlessValues names the properties, registry values, and properties and parameters of WMI whose
// text is recorded.
var harmlessValues = newSet(`
	Adapter, AdapterId, AdapterName, Address, AddressMask, AdminExtensions, Aliases, AntiAffinityClassNames, BuildNumber,
	Caption, ClusterInstanceID, ClusterName, ClusterNodeObjectReturnedFrom, ComputerName, Contains, ContainedGroup, CreatingDC,
	CreationClassName, CSDVersion, CSName, CurrentBuild, CurrentBuildNumber, CurrentNodeName, CurrentVersion, DependentGroup,
	DependsOn, DeviceID, DhcpAddress, DhcpServer, DhcpSubnetMask, DiskGuid, DiskIdGuid, DiskPath, DisplayName, DllName, DNSHostName,
	DnsName, DnsSuffix, Domain, DomainName, ExcludeNetworks, Expression, FaultDomain, FaultDomainId, FileSystem, Fqdn, GptGuid, Group,
	GroupName, GroupNames, Groups, HostName, Id, InstallationType, InUseNetworks, IPAddresses, IPv4Addresses, IPv4PrefixLengths,
	IPv6Addresses, IPv6PrefixLengths, Manufacturer, Model, MountPoint, MountPoints, Name, Network, NewName, Node, NodeDrainTarget,
	NodeInstanceID, NodeName, NodeNames, Nodes, NV Domain, NV Hostname, ObjectGUID, OwnerGroup, OwnerNode, Path, PossibleOwners,
	PreferredOwners, PreferredSite, ProductName, ProductType, ProviderGroup, ProviderNames, QuorumPath, QuorumType, Resource,
	ResourceName, ResourceType, SerialNumber, ServerName, ServiceName, SharedVolumesRoot, ShareName, SharePath, StartMode, State,
	SubnetMask, SubnetMasks, SystemCreationClassName, SystemName, TargetNode, Type, UniqueID, Version, VmId, VolumeGuid, VolumeLabel`)

// harmlessLiterals names the words of WQL, object paths and XPath after which a quoted text is
// recorded, besides harmlessValues.
var harmlessLiterals = newSet(`ISA, __CLASS, __THIS, __SUPERCLASS, Antecedent, Dependent, GroupComponent, PartComponent,
	SystemTime, Channel, Computer, Guid, RecordId`)

// interfacePolicy names the fields of an RPC interface's parameters that are recorded.
type interfacePolicy struct {
	texts   set // strings
	queries set // strings that pass through showQuery
	bytes   set // as hex
}

var (
	serverInfoPolicy = interfacePolicy{
		texts: newSet(`Comment, DNSName, Domain, Forest, Name, Names, Path, Remark, Server, Text, User`),
		bytes: newSet(`Authority`),
	}
	rpcPolicies = map[string]interfacePolicy{
		recording.ClusAPI: {texts: newSet(`ClusterName, CSDVersion, DependencyExpression, DeviceName, DisplayName, DLLName, GroupName,
			GroupSetName, ID, InterfaceName, KeyName, Name, NetInterfaceName, NetworkIDs, NetworkName, NewClusterName, NodeList, NodeName,
			ObjectID, Owner, OwnerID, OwnerName, ParentID, PathName, ResourceName, ResourceType, SubKey, Type, TypeName, ValueName, VendorID, VolumeName`)},
		"winreg":   {texts: newSet(`Name, SubKey`)},
		"svcctl":   {texts: newSet(`Account, Database, Dependencies, DisplayName, Group, LoadOrderGroup, Machine, Name`), bytes: newSet(`Buffer`)},
		"eventlog": {texts: newSet(`LogFile, Name, Names, Path, Publisher`), queries: newSet(`Bookmark, Filter, Query`)},
		"epm":      {texts: newSet(`Annotation, Tower, Towers`)},
		"mgmt":     {texts: newSet(`Name`)},
		"lsarpc":   serverInfoPolicy, "srvsvc": serverInfoPolicy, "wkssvc": serverInfoPolicy,
	}
	dcomPolicy = interfacePolicy{texts: newSet(`Class, Language, Locale, Machine, Method, Namespace`), queries: newSet(`Path, Query, String`)}
)

// showValue returns the text of a named value, or recording.Withheld.
func showValue(name, text string) string {
	if text == "" || harmlessValues.has(name) && redact.Text(name, text) == text {
		return text
	}
	return recording.Withheld
}

// showsNumber reports whether a named value that is a number is recorded.
func showsNumber(name string) bool { return !redact.IsPassword(name) }

// showQuery returns a query or an object path. A quoted text stays only if it is compared with a
// harmless name. A quote that does not end hides the rest.
func showQuery(query string) string {
	var b strings.Builder
	for {
		start := strings.IndexAny(query, `"'`)
		if start < 0 {
			return b.String() + query
		}
		before, quote := query[:start], query[start:start+1]
		text, rest, ended := cutLiteral(query[start+1:], quote[0])
		switch name := subjectOf(before); {
		case !ended:
			text = recording.Withheld
		case !harmlessLiterals.has(name):
			text = showValue(name, text)
		}
		b.WriteString(before + quote + text + quote)
		query = rest
	}
}

// cutLiteral splits s at the first quote that no backslash escapes.
func cutLiteral(s string, quote byte) (text, rest string, ended bool) {
	for i := 0; i < len(s); i++ {
		switch s[i] {
		case '\\':
			i++
		case quote:
			return s[:i], s[i+1:], true
		}
	}
	return s, "", false
}

// subjectOf returns the name that a literal after s is compared with: the last word before the
// operator.
func subjectOf(s string) string {
	for range 2 {
		s = strings.TrimRight(s, " \t\r\n=<>!")
		start := strings.LastIndexAny(s, " \t\r\n.,([{@") + 1
		if word := s[start:]; !strings.EqualFold(word, "LIKE") {
			return word
		}
		s = s[:start]
	}
	return ""
}
