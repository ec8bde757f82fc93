//go:build !long

package clustersim

const (
	defaultSeeds  = ciSeeds
	judgeSeeds    = 6
	voteFaultRuns = 8
)
