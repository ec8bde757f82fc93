package pgdata

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"clusd/internal/api/postgres"
	"clusd/internal/host/atomicfile"
)

// This file keeps the WAL outside the data directory. The property WALDirectory names a "home", in
// which each data directory has a directory of its own. Its pg_wal is a link to that. So one rename
// moves a data directory aside together with its WAL.

const (
	// WALLink is the name of the WAL in a data directory.
	WALLink = "pg_wal"
	// SpareLink is the new WAL before a move takes effect, and the old WAL afterwards. So it can
	// always be deleted. Copies and rewinds leave it out.
	SpareLink = "pgsql_tmp.wal"
)

var (
	// PlacedWAL matches a directory in a home, which is named CLONE.wal-DEPTH-RANDOM. DEPTH is the
	// mountDepth that the home had, which tells a disk that is not mounted from one that was wiped.
	PlacedWAL = regexp.MustCompile(`\.wal-(\d+)-[0-9a-f]{16}$`)
	walEntry  = regexp.MustCompile(`^([0-9A-F]{24}(\..*)?|[0-9A-F]{8}\.history|archive_status|summaries)$`)
)

func walPrefix(clone string) string { return filepath.Base(postgres.DefaultDirectory(clone)) + ".wal-" }

// mountDepth returns the number of names in the path of the mount point that holds a path.
func mountDepth(path string) uint64 {
	for ; path != "/"; path = filepath.Dir(path) {
		var own, parent unix.Statx_t
		if unix.Statx(unix.AT_FDCWD, path, 0, 0, &own) != nil || unix.Statx(unix.AT_FDCWD, filepath.Dir(path), 0, 0, &parent) != nil {
			continue
		}
		if own.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0 || own.Dev_major != parent.Dev_major || own.Dev_minor != parent.Dev_minor {
			return uint64(strings.Count(path, "/"))
		}
	}
	return 0
}

// LinkTarget returns the target of a link in the directory, or "".
func (d Directory) LinkTarget(name string) string {
	target, err := os.Readlink(filepath.Join(d.path, name))
	switch {
	case err != nil:
		return ""
	case filepath.IsAbs(target):
		return filepath.Clean(target)
	}
	return filepath.Join(d.path, target)
}

// WALHome returns the home that the directory uses, or "". The target of a link that clusd has not
// made counts as a home.
func (d Directory) WALHome() string {
	home := d.LinkTarget(WALLink)
	if PlacedWAL.MatchString(home) {
		home = filepath.Dir(home)
	}
	if postgres.CheckWALDirectory(home, d.path) != nil {
		return ""
	}
	return home
}

// LacksWAL reports whether the directory has no WAL that can be read.
func (d Directory) LacksWAL() bool {
	names, _ := d.Below(WALLink).Names() // a disk that fails has none
	return !slices.ContainsFunc(names, SegmentName.MatchString)
}

// ReachesWAL reports whether a running server can still create files of WAL.
func (d Directory) ReachesWAL() bool {
	_, err := os.Stat(d.Below(WALLink).path)
	return !errors.Is(err, os.ErrNotExist)
}

// CheckWALDisk refuses to replace WAL whose disk may only be unmounted.
func (d Directory) CheckWALDisk() error {
	target := d.LinkTarget(WALLink)
	if target == "" || !d.LacksWAL() {
		return nil
	}
	name := PlacedWAL.FindStringSubmatch(target)
	if name != nil && mountDepth(target) >= ParseNumber(name[1]) || name == nil && (Directory{target, d.owner}).owned() {
		return nil
	}
	return fmt.Errorf("the disk of its WAL in %s is not mounted: mount it, or delete the link %s to have the database copied",
		cmp.Or(d.WALHome(), target), d.Below(WALLink).path)
}

// CheckHome refuses a directory that cannot be given to PostgreSQL's account.
func CheckHome(home Directory) error {
	names, err := home.Names()
	if err == nil && !home.owned() && slices.ContainsFunc(names, func(name string) bool { return name != "lost+found" }) {
		err = fmt.Errorf("%s is not empty, and does not belong to the account %s: name a directory below it", home.path, home.owner.Name)
	}
	if err != nil {
		return fmt.Errorf("property %s: %w", postgres.PropWALDirectory, err)
	}
	return nil
}

// NewWAL creates an empty directory in a home.
func NewWAL(home Directory, clone string) (Directory, error) {
	if err := CheckHome(home); err != nil {
		return Directory{}, err
	}
	if !home.owned() {
		if err := cmp.Or(makeReachable(home.path), os.Lchown(home.path, int(home.owner.Uid), int(home.owner.Gid))); err != nil {
			return Directory{}, err
		}
	}
	root, err := home.Open()
	if err != nil {
		return Directory{}, err
	}
	name := fmt.Sprintf("%s%d-%s", walPrefix(clone), mountDepth(home.path), NewID())
	return home.Below(name), cmp.Or(root.Mkdir(name, 0o700), root.Lchown(name, int(home.owner.Uid), int(home.owner.Gid)),
		root.Close(), atomicfile.SyncDir(home.path))
}

// WALNames lists what belongs to the WAL at a name of the directory. The target of a link that
// clusd has not made may hold other things.
func (d Directory) WALNames(name string) ([]string, error) {
	names, err := d.Below(name).Names()
	if target := d.LinkTarget(name); target != "" && !PlacedWAL.MatchString(target) {
		names = slices.DeleteFunc(names, func(entry string) bool { return !walEntry.MatchString(entry) })
	}
	return names, err
}

// walUsers counts the links to some WAL in the data directory and in those beside it. An
// administrator's copy of a directory has the same link as the original.
func (d Directory) walUsers(wal string) (count int) {
	parent := Directory{filepath.Dir(d.path), d.owner}
	names, _ := parent.Names() // then there are none
	for _, name := range names {
		for _, link := range []string{WALLink, SpareLink} {
			if parent.Below(name).LinkTarget(link) == wal {
				count++
			}
		}
	}
	return count
}

// removeLinkedWAL deletes the WAL to which a link leads, unless another link leads there too.
func (d Directory) removeLinkedWAL(name string) error {
	wal := Directory{d.LinkTarget(name), d.owner}
	if wal.path == "" || !wal.owned() || d.walUsers(wal.path) > 1 {
		return nil
	}
	names, err := d.WALNames(name)
	if err = cmp.Or(err, wal.RemoveAll(names...)); err != nil || !PlacedWAL.MatchString(wal.path) {
		return err
	}
	return cmp.Or(unix.Rmdir(wal.path), atomicfile.SyncDir(filepath.Dir(wal.path)))
}

// RemoveSpareWAL deletes the WAL that a move has replaced, or has not completed.
func (d Directory) RemoveSpareWAL() error {
	if !d.Has(SpareLink) {
		return nil
	}
	if err := atomicfile.SyncDir(d.path); err != nil { // the move must outlast the old WAL
		return err
	}
	if err := d.removeLinkedWAL(SpareLink); err != nil {
		return err
	}
	return d.RemoveAll(SpareLink)
}

// StrayWAL returns the WAL of this clone whose data directory was deleted or moved away. It may be
// the only copy of something.
func (d Directory) StrayWAL(clone string) (paths []string) {
	home := Directory{d.WALHome(), d.owner}
	names, _ := home.Names() // the server reports a disk that fails
	for _, name := range names {
		if wal := home.Below(name); strings.HasPrefix(name, walPrefix(clone)) && wal.Has("archive_status") && d.walUsers(wal.path) == 0 {
			paths = append(paths, wal.path)
		}
	}
	return paths
}

// SegmentName matches the name of a segment of WAL.
var SegmentName = regexp.MustCompile(`^[0-9A-F]{8}([0-9A-F]{8})([0-9A-F]{8})$`)
