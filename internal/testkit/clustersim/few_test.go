//go:build !long

package clustersim

const (
	defaultSeeds   = ciSeeds
	judgeNodes     = 4 // at most, because the cost grows with the cube
	judgeSeeds     = 6
	voteFaultRuns  = 8
	guestFaultRuns = 4
)
