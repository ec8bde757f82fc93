package testnode

import (
	"flag"
	"runtime"
	"strconv"
)

// waitingTests is the least number of parallel tests after OverlapWaits.
const waitingTests = 8

// OverlapWaits raises the default of -parallel, which is the number of CPUs. It is for the TestMain
// of a package whose parallel tests mostly wait, and have no lease that a busy machine could expire.
// Call it before the flags are parsed.
func OverlapWaits() {
	if err := flag.Set("test.parallel", strconv.Itoa(max(waitingTests, runtime.GOMAXPROCS(0)))); err != nil {
		panic(err) // the caller is not a test
	}
}
