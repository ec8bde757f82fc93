//go:build long

package agent

import (
	"testing"

	"clusd/internal/testkit/mutant"
)

// TestMutants proves that the tests detect plausible mistakes in the agent.
func TestMutants(t *testing.T) {
	mutant.Run(t, []mutant.Mutant{
		{
			Name: "acts although the swap has failed", File: "action.go", Test: "TestModel",
			Old: "err != nil || step.Action == rule.Wait", New: "step.Action == rule.Wait",
		},
		{
			Name: "promotes after the role has ended", File: "action.go", Test: "TestModel",
			Old: " || s.run.phase() != s.phase", New: "",
		},
		{
			Name: "forces every promotion", File: "action.go", Test: "TestPromotionFailsIfLinkBreaksJustBefore",
			Old: "h.Promote(ctx)", New: "h.PromoteAlone(ctx)",
		},
		{
			Name: "grants the role to a secondary", File: "action.go", Test: "TestRefusedRoleHasNoScore",
			Old: "case f.Primary && !s.record.Unformatted:", New: "case !s.record.Unformatted:",
		},
		{
			Name: "looks alive without a current copy", File: "role.go", Test: "TestRoleFailsWithoutCurrentCopy",
			Old: "max(status.Disk, status.PeerDisk) != rule.DiskUpToDate", New: "max(status.Disk, status.PeerDisk) > rule.DiskUpToDate",
		},
		{
			Name: "thaws without cutting the users off", File: "stop.go", Test: "TestModel",
			Old: "err := h.run.cutOff(h.path())", New: "var err error",
		},
		{
			Name: "thaws without withdrawing the addresses", File: "stop.go", Test: "TestModel",
			Old: "h.run.withdraw(h.Addresses)", New: "h.run.withdraw(nil)",
		},
		{
			Name: "attaches without raising the stamp", File: "disk.go", Test: "TestModel",
			Old: "Count: own.Stamp + 1", New: "Count: own.Stamp",
		},
		{
			Name: "drops a slow disk that is the only current one", File: "disk.go", Test: "TestHungDisk",
			Old: " || f.PeerDisk != rule.DiskUpToDate", New: "",
		},
		{
			Name: "connects without a swap although the record must change", File: "link.go", Test: "TestConnectSwapsUnlessItIsRetry",
			Old: " && contentOf(*step.Record) == permit", New: "",
		},
		{
			Name: "connects without a swap while another is in doubt", File: "supervisor.go", Test: "TestConnectSwapsUnlessItIsRetry",
			Old: "s.link.permit = rule.Record{}", New: "",
		},
		{
			Name: "takes a late stamp for one of later writes", File: "disk.go", Test: "TestLateStampCoversNoLaterWrite",
			Old: "if d.late == nil {", New: "if true {",
		},
		{
			Name: "connects to a peer of another epoch", File: "link.go", Test: "TestModel",
			Old: "fmt.Fprint(secret, f.Epoch)", New: "",
		},
		{
			Name: "overwrites whatever looks blank", File: "identity.go", Test: "TestBlankDeviceIsOverwrittenOnlyWithProof",
			Old: "b.Content = rule.Foreign", New: "",
		},
		{
			Name: "trusts zeros under a kernel's name", File: "identity.go", Test: "TestBlankDeviceIsOverwrittenOnlyWithProof",
			Old: "disks.CheckName(d.Path, \"\") == nil", New: "disks.CheckName(\"/a\", \"\") == nil",
		},
		{
			Name: "attaches a copy that has had a later peer", File: "supervisor.go", Test: "TestRestoredClusterServesNoReplacedCopy",
			Old: " || s.laterDevices() != nil", New: "",
		},
		{
			Name: "takes other names for other devices", File: "identity.go", Test: "TestRestoredClusterServesRenamedCopies",
			Old: " || drbd.SameDevices(list, s.peer.StampedDevices)", New: "",
		},
		{
			Name: "grows without a stamp behind the new size", File: "growth.go", Test: "TestDiskGrowsWhileItServes",
			Old: "s.disk.StampAhead(ctx, size)", New: "s.disk.StampAhead(ctx, s.size)",
		},
		{
			Name: "grows the file system before the device", File: "growth.go", Test: "TestGrowthWithoutRoomHarmsNobody",
			Old: " || s.size < ordered", New: "",
		},
		{
			Name: "makes a full copy without reading", File: "resync.go", Test: "TestBadSectorDoesNotStopSourceOfFullCopy",
			Old: " || s.peer.Unfilled && !s.resync.readable", New: "",
		},
		{
			Name: "proves itself in a resync that reads", File: "link.go", Test: "TestResyncCostsSourceItsDiskOnlyOnce",
			Old: "h.PauseResync(ctx)", New: "nil",
		},
		{
			Name: "repeats a stalled resync at once", File: "resync.go", Test: "TestLinkThatDropsLargePacketsIsTriedEverMoreRarely",
			Old: "r.fail(leastPause, maxResyncDelay)", New: "r.fail(leastPause, leastPause)",
		},
		{
			Name: "compares before the peer has read", File: "comparison.go", Test: "TestComparisonMeetsNoBadSector",
			Old: " && s.peer.Comparison == drbd.ComparisonReady", New: "",
		},
		{
			Name: "takes an interrupted comparison for a finished one", File: "comparison.go", Test: "TestInterruptedComparisonIsRepeated",
			Old: "case !s.facts.InSync() || !s.link.dialed.Equal(c.dialed):", New: "case false:",
		},
	})
}
