//go:build long

package clustersim

const (
	defaultSeeds  = 500
	judgeSeeds    = 200
	voteFaultRuns = 160
)
