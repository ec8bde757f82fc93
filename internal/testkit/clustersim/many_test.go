//go:build long

package clustersim

const (
	defaultSeeds  = 500
	voteFaultRuns = 160
)
