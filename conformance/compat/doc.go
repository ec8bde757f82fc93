// Package compat tests this version of clusd against the binary of the previous release: it opens
// that release's data directories, and replaces it node by node in a running cluster.
//
// The tests build the previous release from the git history and keep the binary in .cache. They
// need root, and skip if the history does not contain the release.
package compat
