package clustersim

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// disk is the state of the disk that holds a machine's database. The files themselves are real.
type disk struct {
	generation int
	stalled    bool
	slow       bool
	full       bool
	writers    int // goroutines that wait at a crash point
}

const (
	writeTime     = 300 * time.Microsecond // at each crash point
	slowWriteTime = 150 * time.Millisecond
	freeWhenFull  = 100 << 20 // below the reserve, and enough to open the database
)

// Reach implements clusdb.Disk. It takes the lock.
func (p *process) Reach(point string) {
	m := p.m
	m.w.mu.Lock()
	defer m.w.mu.Unlock()
	if p.dead {
		return
	}
	m.disk.writers++
	defer func() { m.disk.writers-- }()
	m.changed.Broadcast()
	if m.disk.slow && point == "before log append" {
		m.w.sleep(m.w.upTo(slowWriteTime))
	}
	m.w.sleep(writeTime)
	p.awaitDisk()
	if m.w.mutant == StuckWitness && m.isWitness() {
		m.await(func() bool { return p.dead })
	}
}

// awaitDisk waits until the process can write, or has died.
func (p *process) awaitDisk() {
	p.m.await(func() bool { return p.dead || !p.paused && !p.m.disk.stalled })
}

// FreeSpace implements clusdb.Disk. It takes the lock.
func (p *process) FreeSpace(string) (free int64, _ error) {
	free = 1 << 40
	p.m.w.locked(func() {
		if p.m.disk.full {
			free = freeWhenFull
		}
	})
	return free, nil
}

// copyState copies the machine's files into the directory of the next generation. The process that
// has crashed cannot be stopped at once, so it keeps the old files. All goroutines must be blocked.
func (m *machine) copyState() error {
	from := m.stateDir()
	m.disk.generation++
	return copyTree(from, m.stateDir())
}

func copyTree(from, target string) error {
	return filepath.WalkDir(from, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		to := filepath.Join(target, strings.TrimPrefix(path, from))
		if d.IsDir() {
			return os.MkdirAll(to, 0o700)
		}
		return copySparse(path, to)
	})
}

// copySparse copies a file without its holes. Badger's files are large and nearly empty.
func copySparse(from, to string) (err error) {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close() //nolint:errcheck // only read
	out, err := os.OpenFile(to, os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, out.Close()) }()
	size, err := in.Seek(0, io.SeekEnd)
	for hole := int64(0); err == nil; {
		var data int64
		if data, err = in.Seek(hole, unix.SEEK_DATA); errors.Is(err, unix.ENXIO) {
			return out.Truncate(size)
		}
		if err == nil {
			hole, err = in.Seek(data, unix.SEEK_HOLE)
		}
		if err == nil {
			_, err = io.Copy(io.NewOffsetWriter(out, data), io.NewSectionReader(in, data, hole-data))
		}
	}
	return err
}

// loseUnsynced drops a random end of each of Badger's memtable logs, which are never synced before
// a write is acknowledged.
func (m *machine) loseUnsynced() error {
	logs, err := filepath.Glob(filepath.Join(m.databaseDir(), "tree", "*.mem"))
	for _, name := range logs {
		var stat unix.Stat_t
		if err = unix.Stat(name, &stat); err != nil {
			return err
		}
		const page, blocksPerPage = 4096, 8
		kept := min(stat.Size, page*(1+m.w.random.Int64N(stat.Blocks/blocksPerPage+1)))
		if err = errors.Join(os.Truncate(name, kept), os.Truncate(name, stat.Size)); err != nil {
			return err
		}
	}
	return err
}
