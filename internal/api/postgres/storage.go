package postgres

import (
	"fmt"
	"path"
	"strings"
	"unicode"
)

// PropWALDirectory is the private property that names the directory below which every node keeps
// its WAL. If it is "", the WAL of each node stays where it is.
const PropWALDirectory = "WALDirectory"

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
