package mutants

import "clusd/opnums/wire"

// siblingMutants returns bugs in only one of two similar methods, versions or parts.
func siblingMutants() []Mutant {
	const registryValue, reconnected, nothingInTime = 0x40, 0x80000, 258
	const owner, auditRules = 1, 8
	return []Mutant{
		onRequest("the owner with the audit rules", func(in *wire.SetKeySecurityIn) {
			if in.SecurityInformation == auditRules {
				in.SecurityInformation |= owner
			}
		}).seen("^SetKeySecurity: the owner and"),
		onResponse("reports lost events in version 2", func(_ *wire.GetNotifyIn, out *wire.GetNotifyOut) {
			if out.Status == nothingInTime {
				out.Status, out.Filter = 0, reconnected
			}
		}).seen("^GetNotify: a flood"),
		onResponse("a value for lost events", func(_ *wire.GetNotifyIn, out *wire.GetNotifyOut) {
			if out.Filter == reconnected {
				out.Filter = registryValue
			}
		}).seen("^CLUSTER_CHANGE_CLUSTER_LOST_NOTIFICATIONS_V2: "),
		codes[wire.AddResourceDependencyIn](5929, 0).seen("^AddResourceDependency: a chain of a hundred"),
		codes[wire.NodeResourceControlIn](5019, 0).seen("^RESOURCE_NETNAME_SET_PWD_INFO: an online name"),
	}
}
