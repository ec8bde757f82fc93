package attribute

// The built-in resource type whose instances set an attribute to the number of hosts that answer,
// and its private properties.
const (
	CheckType       = "Connectivity Check"
	CheckHosts      = "Hosts"      // a list of addresses or host names
	CheckAttribute  = "Attribute"  // the name of the attribute
	CheckMultiplier = "Multiplier" // the value of one host
	CheckDampening  = "Dampening"  // milliseconds for which a new result must last before it counts
)

// The defaults of a connectivity check.
const (
	DefaultCheckAttribute = "pingd"
	DefaultCheckDampening = 5000
)
