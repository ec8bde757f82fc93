//go:build long

package clustersim

const (
	defaultSeeds   = 500
	judgeNodes     = 7
	judgeSeeds     = 200
	voteFaultRuns  = 160
	guestFaultRuns = 120
)
