// Package buildinfo holds the version of the running binary.
package buildinfo

// Version is the version of this binary. main sets it before it runs a command.
var Version = "unknown"
