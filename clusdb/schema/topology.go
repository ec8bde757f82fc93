package schema

// KeyFaultDomains holds one key for each site, rack and chassis. The key's name is the domain's ID.
// It exists once a fault domain has been created.
const KeyFaultDomains = "FaultDomains"

// Values of an affinity rule, besides ValName and ValGroups. The rule's key has the rule's name.
const (
	ValRuleType = "RuleType"
	ValEnabled  = "Enabled" // default 1
	ValSoft     = "SoftAntiAffinity"
)

// Values of a fault domain, besides ValName, ValType and ValDescription.
const (
	ValParent   = "Parent"   // ID of the domain that contains it
	ValLocation = "Location" // a node has this value too
)

// ValFaultDomain lists the fault domains of a node, outermost first: "Site:Berlin", "Rack:7". It is
// the only record of a node's place, so an eviction leaves nothing behind.
const ValFaultDomain = "FaultDomain"

// ValPreferredSite is a site name on the root key, and a list of them on a group.
const ValPreferredSite = "PreferredSite"
