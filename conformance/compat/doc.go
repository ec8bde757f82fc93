// Package compat tests this version of clusd against the binaries of the releases in releases.txt:
// it opens their data directories, and replaces them node by node in a running cluster.
//
// The tests build the releases from the git history and keep the binaries in .cache. They need root,
// and fail if the history lacks a release.
package compat
