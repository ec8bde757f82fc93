//go:build !long

package clustersim

const (
	defaultSeeds  = ciSeeds
	voteFaultRuns = 8
)
