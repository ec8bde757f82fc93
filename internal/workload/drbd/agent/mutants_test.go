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
	})
}
