package fence

import (
	"slices"
	"strings"
	"time"
)

// This file records where fence agents report "off" for a machine that may still write. It follows
// the source of fence-agents 4.12. Each function takes an agent as fence_NAME, with or without the
// prefix of its resource type.

// The range of a device's FenceTimeout.
const (
	MinTimeout = time.Second
	MaxTimeout = 10 * time.Minute
)

const (
	cutsStorage = "it only cuts the node off from its storage, and its on lets a hung node write again"
	noStatus    = "it cannot report whether the power is off"
	notPower    = "it reports the state of the service nova-compute, not that of the power"
)

var refusals = map[string]string{
	"fence_sbd":       "it reports off as soon as its message is on the disk, and its on erases a message that the node may not have read",
	"fence_crosslink": "it switches nothing, and reports off for a node that does not answer a ping",
	"fence_dummy":     "it switches nothing, and reports what it has written to a file",
	"fence_skalar":    "it reports off for a machine whose host does not answer",
	"fence_watchdog":  "it switches nothing, and only stands for Pacemaker's watchdog",
	"fence_legacy":    noStatus, "fence_heuristics_ping": noStatus, "fence_kdump": noStatus, "fence_ovh": noStatus, "fence_rcd_serial": noStatus,
	"fence_compute": notPower, "fence_evacuate": notPower,
	"fence_scsi": cutsStorage, "fence_mpath": cutsStorage, "fence_brocade": cutsStorage, "fence_cisco_mds": cutsStorage,
	"fence_sanbox2": cutsStorage, "fence_ifmib": "it only closes a switch port, and its on lets a hung node write again",
}

// Refusal returns why a device cannot prove a power-off, as a clause about its agent, or "".
// parameter returns the value of one of the device's parameters, or "".
func Refusal(agent string, parameter func(name string) string) string {
	if agent = agentName(agent); agent == "fence_gce" && IsTrue(parameter("baremetalsolution")) {
		return "with baremetalsolution it resets the machine, and never reads the state of the power"
	}
	return refusals[agent]
}

// Withheld returns why a parameter is never passed to an agent, or "". Agents act on the mere
// presence of these, so that even the value 0 would turn them on.
func Withheld(parameter string) string {
	switch strings.ReplaceAll(strings.ToLower(parameter), "-", "_") {
	case "missing_as_off":
		return "with it, a wrong plug would count as a machine that is off"
	case "network_fencing":
		return "with it, a machine would count as off while it can still write to its disks"
	}
	return ""
}

// Resumes reports whether an agent may report a suspended machine as off. Its action on would let
// such a machine continue where it stood.
func Resumes(agent string) bool {
	return slices.Contains([]string{
		"fence_amt", "fence_vbox", "fence_virsh", "fence_vmware", "fence_vmware_rest", "fence_vmware_soap", "fence_vmware_vcloud",
	}, agentName(agent))
}

// Caveat returns a case in which an accepted agent wrongly reports off, as a clause, or "".
func Caveat(agent string) string {
	switch agentName(agent) {
	case "fence_lpar":
		return "it reports a partition as off during a live migration"
	case "fence_zvmip":
		return "it reports an unknown guest as off"
	case "fence_rhevm":
		return "it reports off if the manager's answer has no status"
	}
	if Resumes(agent) {
		return "it reports a suspended machine as off, so never resume a node that the cluster has lost"
	}
	return ""
}

// InCloud reports whether an agent calls a public cloud, and so may need a proxy.
func InCloud(agent string) bool {
	return slices.Contains([]string{
		"fence_aliyun", "fence_aws", "fence_azure_arm", "fence_ecloud", "fence_gce", "fence_ibm_powervs", "fence_ibm_vpc", "fence_openstack",
	}, agentName(agent))
}

// IsTrue reports whether agents read the value of a parameter as true.
func IsTrue(value string) bool {
	return slices.Contains([]string{"1", "yes", "on", "true"}, strings.ToLower(strings.TrimSpace(value)))
}

func agentName(agent string) string { return strings.TrimPrefix(strings.ToLower(agent), "stonith:") }
