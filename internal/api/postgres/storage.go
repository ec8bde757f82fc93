package postgres

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"unicode"
)

// PropWALDirectory is the private property that names the directory below which every node keeps
// its WAL. If it is "", the WAL of each node stays where it is.
const PropWALDirectory = "WALDirectory"

// PropArchiveBacklogLimit is the private property with the MiB of WAL that may wait for the archive.
// clusd gives up a larger backlog. It is a DWORD, and 0 means no limit.
const PropArchiveBacklogLimit = "ArchiveBacklogLimit"

// AwaitsRoom reports whether the instance is broken while its disk is full. It recovers by itself
// when the cause ends, and a forced promotion would not help.
func (r Report) AwaitsRoom() bool {
	return r.State == Broken && slices.ContainsFunc(r.Findings, func(f Finding) bool { return f.Kind == DiskFull })
}

// CheckWALDirectory refuses a path that cannot hold the WAL of a data directory.
func CheckWALDirectory(wal, data string) error {
	clean, data := path.Clean(wal), path.Clean(data)
	switch {
	case !path.IsAbs(wal):
		return fmt.Errorf("%q is not an absolute path", wal)
	case strings.ContainsFunc(wal, unicode.IsControl):
		return fmt.Errorf("%q contains a control character", wal)
	case clean == "/" || strings.HasPrefix(data+"/", clean+"/"):
		return fmt.Errorf("%q contains the data directory %s: name a directory of its own", wal, data)
	case strings.HasPrefix(clean, data+"/") || strings.HasPrefix(clean, data+"~"):
		return fmt.Errorf("%q would be replaced with the data directory %s: name a directory outside it", wal, data)
	}
	return nil
}
