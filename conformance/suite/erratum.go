package suite

// erratum is a statement of [MS-CMRP] that another source of Microsoft's contradicts. A case with
// an erratum accepts both answers, and every format of the report prints the erratum.
type erratum struct{ text, source string }

func (e erratum) String() string { return e.text + " Source: " + e.source }

var (
	firstOwnersErratum = erratum{
		"A new resource has all nodes as possible owners, but is also said to start with an empty set. " +
			"Adding a node may therefore get status 5010 or succeed.",
		"[MS-CMRP] 3.1.4.2.10, which has both statements, and 3.1.4.2.24",
	}
	presentProviderErratum = erratum{
		"An expression that names a present provider is said to get status 5003. Microsoft's script for a " +
			"listener of SQL Server reads the expression, appends a name and stores it, so success is accepted too.",
		"https://learn.microsoft.com/azure/azure-sql/virtual-machines/windows/availability-group-distributed-network-name-dnn-listener-configure",
	}
	interfaceStatesErratum = erratum{
		"The states Failed, Unreachable and Unavailable of an interface are said to be 0, 1 and 2. Clients are built with " +
			"clusapi.h, in which they are 1, 2 and 0, so those numbers are accepted too.",
		"https://learn.microsoft.com/windows/win32/api/clusapi/ne-clusapi-cluster_netinterface_state",
	}
	lastNodeErratum = erratum{
		"A group is said to get status 5071 whenever its node runs an anti-affine group. Anti-affinity holds " +
			"only where possible, so the group may also start if no other node can host it.",
		"[MS-CMRP] 3.1.1.1.4",
	}
	quorumClassErratum = erratum{
		"Only Physical Disk is said to have the storage class, but the quorum resource of version 2 must have it. " +
			"Majority Node Set is such a resource, so it may have that class too.",
		"[MS-CMRP] 3.1.4.1.7, and https://learn.microsoft.com/previous-versions/windows/it-pro/windows-server-2003/cc783784(v=ws.10)",
	}
)

// withErratum marks a case that accepts an answer which its section rules out.
func withErratum(e erratum, c Case) Case {
	c.erratum = e
	return c
}
