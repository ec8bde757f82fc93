package validate

import (
	"fmt"
	"strings"
	"time"
)

// This file reports which limits in docs/explanations/safety.md and docs/reference/safety-limits.md
// apply to the cluster. A risk that a setting removes is a warning. One that only care can avoid is
// stated, and passes.

// Leases below which a limit applies.
const (
	guardianLease = 4 * time.Second  // a quarter of it is enough to replace a hung guardian
	virtualLease  = 20 * time.Second // hypervisors pause guests for several seconds
)

func checkLimits(f *Facts, out *findings) string {
	if len(f.Nodes) == 1 {
		return "there is only one node"
	}
	checkStalls(f, out)
	checkSharedDisks(f, out)
	checkNewEpoch(f, out)
	for n, p := range results(f, new(findings), func(n *Node) Result[Programs] { return n.Programs }) {
		if len(p.StartAtBoot) > 0 {
			out.warn(n.Name, "Disable them there, for example with systemctl disable.",
				"%s starts these clustered services when it boots, so they run twice until clusd stops them: %s.", n.Name, some(p.StartAtBoot))
		}
		for _, r := range p.RestartPolicies {
			out.warn(n.Name, `Set restart: "no" in its Compose file on every node, or remove --restart from its unit. Then restart the resource.`,
				"Container %q of resource %q has the restart policy %q. If %s boots after a crash, it runs twice until clusd stops it.",
				r.Container, r.Resource, r.Policy, n.Name)
		}
	}
	statePrecautions(f, out)
	return "only those that need an administrator's care"
}

// checkStalls reports what a machine or a guardian that stands still can cause. checkFencing has
// the nodes without any fence.
func checkStalls(f *Facts, out *findings) {
	var unwatched, virtual []string
	for n, b := range f.answering() {
		if b.NoWatchdog && (!b.Unfenced || len(n.FenceDevices) > 0) {
			unwatched = append(unwatched, n.Name)
		}
		if b.Virtual {
			virtual = append(virtual, n.Name)
		}
	}
	const slower = "Run clusctl cluster timing %s, if failovers may take longer."
	if unwatched != nil {
		out.warn("", "Set fence.watchdog in their clusd.yaml, and reload clusd.",
			"These nodes have no watchdog, so their resources can run twice after the machine or its guardian has hung: %s.", some(unwatched))
	}
	switch {
	case virtual != nil && f.Lease.Length < virtualLease:
		out.warn("", fmt.Sprintf(slower, "tolerant"),
			"These nodes are virtual machines, and run resources twice after a pause of more than %v: %s.", f.Lease.Length, some(virtual))
	case virtual != nil:
		out.pass("", "Have the hypervisor reset a node that it has paused for more than %v. These nodes are virtual machines: %s.", f.Lease.Length, some(virtual))
	}
	if f.Lease.Length < guardianLease {
		out.warn("", fmt.Sprintf(slower, "standard"),
			"The lease of %v is short. If a guardian hangs, its addresses, mounts and services can outlast it.", f.Lease.Length)
	}
}

func checkSharedDisks(f *Facts, out *findings) {
	if f.UnreservedDisks == nil {
		return
	}
	out.warn("", "Set PersistentReservations=1 on each Physical Disk that supports it. Keep a node that has hung off until the others run.",
		"These disks accept a late write of their former owner: %s.", some(f.UnreservedDisks))
	if f.UnfencedDiskTakeover {
		out.warn("", "Run clusctl cluster set UnfencedDiskTakeover=0, and give every node a watchdog.",
			"UnfencedDiskTakeover is set, so a disk can be mounted on two nodes after an unfenced node has hung.")
	}
}

// checkNewEpoch reports nodes that may still hold the cluster as it was before quorum was forced.
func checkNewEpoch(f *Facts, out *findings) {
	var down []string
	for i := range f.Nodes {
		if !f.Nodes[i].Up {
			down = append(down, f.Nodes[i].Name)
		}
	}
	if !f.NewEpoch || down == nil {
		return
	}
	out.warn("", "Keep them off, start them with clusd run --prevent-quorum, or evict them.",
		"Quorum was forced or a backup restored. If these nodes have not joined since, they can form a second cluster: %s.", some(down))
	if w := f.Witness; w != nil && w.Store && w.Problem != "" {
		out.warn("", "Keep those nodes off until the witness votes again.", "The witness %s may still give its vote to that second cluster.", w.Name)
	}
}

// statePrecautions lists the limits that clusd cannot observe.
func statePrecautions(f *Facts, out *findings) {
	out.pass("", "Start no resource and promote no instance by hand, except on its owner in maintenance mode.")
	out.pass("", "Give each thing that a script or a plugin manages only one resource. The check claims cannot compare those.")
	if w := f.Witness; w != nil && w.Store {
		out.pass("", "Never restore or replicate the store of the witness %s: a node with old data could form a second cluster.", w.Name)
	}
	if len(f.Nodes) == 2 {
		out.pass("", "If the databases of the two nodes ever differ, the cluster cannot tell which is damaged.")
	}
	for i := range f.Nodes {
		if n := &f.Nodes[i]; len(n.FenceDevices) > 0 {
			out.pass(n.Name, "Only clusctl node fence %s proves that its fencing device switches the right machine off.", n.Name)
		}
	}
}

// some lists the first names, and counts the others.
func some(names []string) string {
	const listed = 5
	if len(names) <= listed {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:listed], ", "), len(names)-listed)
}
