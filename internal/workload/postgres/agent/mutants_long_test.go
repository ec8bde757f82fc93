//go:build long

package agent_test

import (
	"testing"

	"clusd/internal/testkit/mutant"
)

// TestMutants shows that the tests of the system tier detect plausible mistakes in the agent.
func TestMutants(t *testing.T) {
	t.Setenv("CLUSD_TYPETEST_INSIDE", "") // each mutant gets namespaces of its own
	mutant.Run(t, []mutant.Mutant{
		{
			Name: "a refused promotion is forced", Test: "TestForcedPromotion", File: "promote.go",
			Old: "s.view.Named != s.config.node || ctx.Err() != nil", New: "ctx.Err() != nil",
		},
		{
			Name: "a forced promotion keeps the epoch", Test: "TestForcedPromotion", File: "promote.go",
			Old: "Epoch: pgdata.NewID()}", New: "Epoch: s.self.Epoch}",
		},
		{
			Name: "a lagging standby is promoted without the WAL of the other", Test: "TestFailoverToLaggingStandby", File: "qualify.go",
			Old: "case v.Promote:", New: "case v.Promote || v.Source.ID != \"\":",
		},
		{
			Name: "a promotion that has accepted commits is handed over", Test: "TestFailedPromotionKeepsItsCommit", File: "promote.go",
			Old: "if forked && !control.OfStandby() || end.Transaction > own.LSN {", New: "if false {",
		},
		{
			Name: "a demotion leaves the server running", Test: "TestSwitchover", File: "demote.go",
			Old: "ignoreDying(s.stop(ctx))", New: "ctx.Err()",
		},
		{
			Name: "a demotion records the end of the WAL after an unclean shutdown", Test: "TestDemotionOfKilledServer", File: "demote.go",
			Old: "if !control.StoppedAsPrimary() {", New: "if false {",
		},
		{
			Name: "a rewound directory keeps its ID", Test: "TestRewind", File: "rewind.go",
			Old: "newMember(s.config.node), 0", New: "s.self.Member, 0",
		},
		{
			Name: "a directory stays a member during its rewind", Test: "TestFailedRewindIsCopied", File: "rewind.go",
			Old: "if err := s.dir.Mark(m); err != nil {", New: "if err := ctx.Err(); err != nil {",
		},
		{
			Name: "a rewind skips the recovery from a crash", Test: "TestRewindOfServerThatCannotStart", File: "rewind.go",
			Old: "if stopped && from.history", New: "if stopped || from.history",
		},
		{
			Name: "a directory with lost commits is replaced like any other", Test: "TestDirectoryWithLostCommitsIsKept", File: "fate.go",
			Old: "next.Epoch = \"\"", New: "",
		},
		{
			Name: "a damaged directory is taken for superseded", Test: "TestDamagedDirectoryWithLostCommitsIsKept", File: "copy.go",
			Old: "old.Epoch == m.Epoch && (held == holdsMember || !s.mayBeAhead(old))", New: "old.Epoch == m.Epoch && held != holdsAdoptable",
		},
		{
			Name: "a lost record is taken for a new database", Test: "TestLostDatabaseWaitsForRestore", File: "found.go",
			Old: "case s.record == nil && s.view.HadData:", New: "case false:",
		},
		{
			Name: "a restore to the end may drop commits", Test: "TestRestoreToEndLosesNoCommit", File: "replace_restore.go",
			Old: "case control.Checkpoint().LSN < need:", New: "case need == 0:",
		},
		{
			Name: "a replacement outlasts its node", Test: "TestReplacementOnLostNode", File: "replace.go",
			Old: "case !peer.Up:", New: "case false:",
		},
		{
			Name: "an undo leaves the kept directory where it is", Test: "TestRestoreInPlace", File: "replace.go",
			Old: "slices.IndexFunc(kept, isNew); at >= 0", New: "slices.IndexFunc(kept, isNew); at > len(kept)",
		},
		{
			Name: "a standby takes its replaced directory for another database", Test: "TestMajorUpgrade", File: "identity.go",
			Old: "s.record.Supersedes(m.System, m.Epoch)", New: "false",
		},
		{
			Name: "a restart keeps the old programs", Test: "TestOtherProgramsTakeEffectAtRestart", File: "identity.go",
			Old: `s.programs.Dir == "" || s.searched != s.config.bin ||`, New: `s.programs.Dir == "" ||`,
		},
	})
}
