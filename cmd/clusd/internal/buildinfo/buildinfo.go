// Package buildinfo holds the version of the running binary.
package buildinfo

import (
	"fmt"
	"runtime"
)

// Version is the version of this binary. main sets it before it runs a command.
var Version = "unknown"

// Line returns the version with that of Go and the platform.
func Line() string {
	return fmt.Sprintf("clusd %s, %s, %s/%s", Version, runtime.Version(), runtime.GOOS, runtime.GOARCH)
}
