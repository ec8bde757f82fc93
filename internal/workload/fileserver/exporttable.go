package fileserver

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/host/atomicfile"
)

// This file removes an export while exportfs is missing or broken.

// nfsTable has the places where the NFS server keeps its exports.
type nfsTable struct {
	dir    string // has the table, which rpc.mountd reads again when it is replaced
	caches string // has the kernel's caches of rpc.mountd's answers
	config string // may move the table, as may the files in its directory of drop-ins
}

var nfsState = nfsTable{dir: "/var/lib/nfs", caches: "/proc/net/rpc", config: "/etc/nfs.conf"}

var movesTable = regexp.MustCompile(`(?im)^[^#;\n]*state-directory-path`)

// unexport takes a directory's exports to some clients out of the table, and has the kernel ask
// rpc.mountd again. It takes the locks that exportfs takes.
func (t nfsTable) unexport(ctx context.Context, path string, clients []string) error {
	dropIns, _ := filepath.Glob(t.config + ".d/*.conf") // only a bad pattern is an error
	for _, file := range append(dropIns, t.config) {
		if text, _ := os.ReadFile(file); movesTable.Match(text) { // it may be missing
			return fmt.Errorf("%s sets state-directory-path, so the table of exports is unknown", file)
		}
	}
	if err := t.edit(ctx, path, clients); err != nil && !errors.Is(err, fs.ErrNotExist) { // a purge removes the table
		return err
	}
	return t.flush()
}

func (t nfsTable) edit(ctx context.Context, path string, clients []string) error {
	for _, name := range []string{"export-lock", ".etab.lock"} {
		lock, err := lockFile(ctx, filepath.Join(t.dir, name))
		if err != nil {
			return err
		}
		defer lock.Close() //nolint:errcheck // this unlocks it, and nothing was written
	}
	file := filepath.Join(t.dir, "etab")
	table, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	rest := withoutExports(string(table), path, clients)
	if rest == string(table) {
		return nil
	}
	return atomicfile.WriteVolatile(file, []byte(rest), 0o644)
}

// lockFile waits for a POSIX lock on a whole file. Closing the file releases it.
func lockFile(ctx context.Context, path string) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	// Unlike F_SETLK, this also excludes the other resources of this process.
	locks := func() bool {
		return unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_WRLCK}) == nil
	}
	if err = waitUntil(ctx, locks); err != nil {
		return nil, errors.Join(fmt.Errorf("lock %s: %w", path, err), f.Close())
	}
	return f, nil
}

// withoutExports returns a table without the lines that export a directory to one of the clients.
func withoutExports(table, path string, clients []string) string {
	var rest strings.Builder
	for line := range strings.Lines(table) {
		if dir, client := parseExport(line); dir != path || at(clients, client) < 0 {
			rest.WriteString(line)
		}
	}
	return rest.String()
}

// flush empties the kernel's caches. Each comes before those that its entries refer to.
func (t nfsTable) flush() error {
	now := strconv.FormatInt(time.Now().Unix()+1, 10) + "\n"
	for _, cache := range []string{"auth.unix.ip", "auth.unix.gid", "nfsd.fh", "nfsd.export"} {
		err := os.WriteFile(filepath.Join(t.caches, cache, "flush"), []byte(now), 0o600)
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // the kernel may have no NFS server
			return err
		}
	}
	return nil
}
