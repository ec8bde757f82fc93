// Package databases runs replicated databases as promotable clones on three real nodes, with
// Debian's unmodified agents. The manifests and commands are those of each database's page in
// docs/. It needs root.
package databases
