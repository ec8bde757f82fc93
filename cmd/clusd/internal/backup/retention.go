package backup

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/archive"
	"clusd/internal/host/atomicfile"
)

// series is the scheduled archives of one node of one cluster. Other nodes, and a cluster that the
// node belonged to earlier, may have archives in the same directory. Those are never removed.
type series struct {
	dir     string
	nodeDir string
	suffix  string // ends the name of each archive
	keep    int
}

func newSeries(dir, nodeDir, node, clusterID string, keep int) series {
	return series{dir, nodeDir, fmt.Sprintf(".%s-%.8s%s", node, clusterID, archive.Extension), keep}
}

// stored is an archive of a series.
type stored struct {
	name string
	time time.Time
	size int64
}

// nameTime finds the time in the part of a name that comes from Manifest.FileName.
var nameTime = regexp.MustCompile(`^[\w-]*-(\d{8}T\d{6}Z)-\d+$`)

// list returns the archives in the order in which they are removed. Those dated after now come
// first, so that archives from a time when the clock was wrong do not displace all later ones.
func (s series) list(now time.Time) ([]stored, error) {
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return nil, err
	}
	var all []stored
	for _, e := range entries {
		stem, ours := strings.CutSuffix(e.Name(), s.suffix)
		m := nameTime.FindStringSubmatch(stem)
		if !ours || m == nil || !e.Type().IsRegular() {
			continue
		}
		made, timeErr := time.Parse("20060102T150405Z", m[1])
		if info, infoErr := e.Info(); timeErr == nil && infoErr == nil {
			all = append(all, stored{e.Name(), made, info.Size()})
		}
	}
	slices.SortStableFunc(all, func(a, b stored) int { return a.time.Compare(b.time) })
	if future := slices.IndexFunc(all, func(a stored) bool { return a.time.After(now) }); future > 0 {
		all = slices.Concat(all[future:], all[:future])
	}
	return all, nil
}

// spare returns the bytes that scheduled backups leave free. They run unattended, so they stop
// well before the database reaches its reserve. Another file system keeps 5%.
func (s space) spare() int64 {
	if s.shared {
		return 2 * clusdb.DefaultReserve
	}
	return min(s.total/20, 2*clusdb.DefaultReserve)
}

// add stores an archive and returns its name. The file has been synced and read back by then.
func (s series) add(b *clusdb.Backup) (string, error) {
	if err := atomicfile.MkdirAll(s.dir, 0o700); err != nil {
		return "", err
	}
	if err := s.removePartial(); err != nil {
		return "", err
	}
	room, err := spaceOf(s.dir, s.nodeDir)
	if err == nil {
		err = room.check(len(b.Data), room.spare())
	}
	if err != nil {
		return "", err
	}
	name := strings.TrimSuffix(b.Manifest.FileName(), archive.Extension) + s.suffix
	return name, archive.WriteFile(filepath.Join(s.dir, name), b.Data)
}

// removePartial removes the temporary files of writes that the end of the process interrupted.
func (s series) removePartial() error {
	entries, err := os.ReadDir(s.dir)
	for _, e := range entries {
		if n := e.Name(); strings.HasPrefix(n, ".") && strings.Contains(n, s.suffix) && atomicfile.IsTemporary(n) {
			err = errors.Join(err, os.Remove(filepath.Join(s.dir, n)))
		}
	}
	return err
}

// prune removes archives until keep are left. The one named newest always stays.
func (s series) prune(newest string, now time.Time) error {
	all, err := s.list(now)
	all = slices.DeleteFunc(all, func(a stored) bool { return a.name == newest })
	for _, a := range all[:max(0, len(all)+1-s.keep)] {
		err = errors.Join(err, os.Remove(filepath.Join(s.dir, a.name)))
	}
	return err
}
