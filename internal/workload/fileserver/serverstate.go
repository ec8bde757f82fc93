package fileserver

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"clusd/internal/api/fileserver"
	"clusd/internal/host/atomicfile"
	"clusd/internal/host/mounts"
	"clusd/internal/host/samba"
	"clusd/resmon/types"
)

// accountsFile holds a samba.Accounts. A state directory counts only once it has this file.
const accountsFile = "accounts.json"

// serverState is the lasting state of a File Server, in a directory on its disk.
type serverState struct {
	samba.Accounts
	dir string
}

// mountPointsOf returns the mount points of the disks that a resource depends on, and that are
// mounted.
func mountPointsOf(r types.Resource) (points []string, err error) {
	property := map[string]string{"physical disk": "MountPoint", "storage pool": "MountPoint", "ocf:heartbeat:filesystem": "directory"}
	for _, p := range r.Providers {
		name, isDisk := property[strings.ToLower(p.Type)]
		if !isDisk || p.Properties.Text(name) == "" {
			continue
		}
		point := filepath.Clean(p.Properties.Text(name))
		_, there, failed := mounts.At(point)
		if failed != nil {
			return nil, failed
		}
		if there {
			points = append(points, point)
		}
	}
	return points, nil
}

// checkPrivate refuses a state directory that a client of a share may have made or changed.
func checkPrivate(dir string) error {
	var s unix.Stat_t
	if err := unix.Lstat(dir, &s); err != nil {
		return fmt.Errorf("%s: %w", dir, err)
	}
	if s.Mode&unix.S_IFMT != unix.S_IFDIR || s.Uid != 0 || s.Mode&0o022 != 0 {
		return fmt.Errorf("%s must be a directory that only root can change: check its contents, then run chown -R root and chmod -R go= on it", dir)
	}
	if s.Mode&0o077 != 0 {
		return os.Chmod(dir, 0o700)
	}
	return nil
}

// findState returns the state on a server's disks, or nil if there is none. A resource that was
// deleted and created again finds that of its predecessor.
func findState(r types.Resource) (*serverState, error) {
	points, err := mountPointsOf(r)
	if err != nil {
		return nil, err
	}
	var found *serverState
	for _, point := range points {
		state := &serverState{dir: filepath.Join(point, fileserver.StateDir)}
		file := filepath.Join(state.dir, accountsFile)
		if _, err = os.Lstat(file); errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENOTDIR) {
			continue
		}
		if err = state.load(); err != nil {
			return nil, fmt.Errorf("read %s: %w", file, err)
		}
		if found != nil {
			return nil, fmt.Errorf("both %s and %s hold the users of a file server: rename one of them", found.dir, state.dir)
		}
		found = state
	}
	return found, nil
}

// newState creates the directory on a server's first disk.
func newState(r types.Resource) (*serverState, error) {
	existing, err := findState(r)
	if err != nil {
		return nil, err
	}
	if existing != nil { // it was restored, or its disk was mounted late
		return nil, fmt.Errorf("%s has appeared since the file server started: restart the server to admit those users", existing.dir)
	}
	points, err := mountPointsOf(r)
	if err != nil {
		return nil, err
	}
	if len(points) == 0 {
		return nil, errors.New("the file server has no disk for its users: make it depend on a Physical Disk with a MountPoint, and restart it")
	}
	state := &serverState{Accounts: samba.Accounts{SID: sidOf(r.ID)}, dir: filepath.Join(points[0], fileserver.StateDir)}
	if err = os.Mkdir(state.dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	if err = checkPrivate(state.dir); err != nil {
		return nil, err
	}
	// An interrupted attempt may have left databases that are half written or out of date.
	for _, name := range append([]string{passwordFile}, lastingDatabases...) {
		file := filepath.Join(state.dir, filepath.Base(name))
		if err = os.Rename(file, file+".old"); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	return state, atomicfile.SyncDir(points[0])
}

func (s *serverState) load() error {
	if err := checkPrivate(s.dir); err != nil {
		return err
	}
	text, err := os.ReadFile(filepath.Join(s.dir, accountsFile))
	if err != nil {
		return err
	}
	return json.Unmarshal(text, &s.Accounts)
}

// joined reports whether the server is a member of a domain. s may be nil.
func (s *serverState) joined() bool { return s != nil && s.Domain.Realm != "" }

// sync writes Samba's databases to the disk.
func (s *serverState) sync() error {
	files, err := os.ReadDir(s.dir)
	for _, f := range files {
		if !f.IsDir() {
			err = errors.Join(err, atomicfile.SyncFile(filepath.Join(s.dir, f.Name())))
		}
	}
	return errors.Join(err, atomicfile.SyncDir(s.dir))
}

// save writes Samba's databases to the disk, and then the accounts that rely on them.
func (s *serverState) save() error {
	text, err := json.MarshalIndent(s.Accounts, "", "\t")
	if err = errors.Join(err, s.sync()); err != nil {
		return err
	}
	return atomicfile.Write(filepath.Join(s.dir, accountsFile), append(text, '\n'), 0o600)
}
