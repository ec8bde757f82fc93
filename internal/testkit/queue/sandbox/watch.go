package sandbox

import (
	"bytes"
	"encoding/binary"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// watcher records the files and directories of the source tree that a job opens. It watches the job's
// own overlay, so it sees every process of this job, and none of another job.
type watcher struct {
	events      *os.File
	directories map[uint32]string // by watch descriptor
	opened      map[string]bool
	lost        bool // the kernel has dropped events
	done        chan struct{}
}

// watch begins to watch the given directories below root. It leaves out those that do not exist.
func watch(root string, directories []string) (*watcher, error) {
	fd, err := unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK)
	if err != nil {
		return nil, err
	}
	w := &watcher{events: os.NewFile(uintptr(fd), "inotify"), directories: map[uint32]string{}, opened: map[string]bool{}, done: make(chan struct{})}
	for _, dir := range directories {
		descriptor, failed := unix.InotifyAddWatch(fd, filepath.Join(root, dir), unix.IN_OPEN)
		if failed == nil {
			w.directories[uint32(descriptor)] = dir
		} else if !errors.Is(failed, unix.ENOENT) {
			return nil, errors.Join(failed, w.events.Close())
		}
	}
	go func() {
		defer close(w.done)
		w.readEvents(w.events.Read)
		// A deadline ends the reads above, although events may be waiting.
		w.readEvents(func(p []byte) (int, error) { return unix.Read(fd, p) })
	}()
	return w, nil
}

// readEvents records events until read fails.
func (w *watcher) readEvents(read func([]byte) (int, error)) {
	buffer := make([]byte, 64<<10)
	for {
		n, err := read(buffer)
		if err != nil {
			return
		}
		for rest := buffer[:n]; len(rest) > 0; { // each is a struct inotify_event
			descriptor, mask := binary.NativeEndian.Uint32(rest), binary.NativeEndian.Uint32(rest[4:])
			end := unix.SizeofInotifyEvent + binary.NativeEndian.Uint32(rest[12:])
			name := bytes.TrimRight(rest[unix.SizeofInotifyEvent:end], "\x00")
			w.lost = w.lost || mask&unix.IN_Q_OVERFLOW != 0
			if mask&unix.IN_OPEN != 0 {
				w.opened[filepath.Join(w.directories[descriptor], string(name))] = true
			}
			rest = rest[end:]
		}
	}
}

// stop returns the sorted paths that were opened, or nil if some are not known.
func (w *watcher) stop() []string {
	if w.events.SetReadDeadline(time.Now()) != nil {
		return nil
	}
	<-w.done
	if w.lost {
		return nil
	}
	return append([]string{}, slices.Sorted(maps.Keys(w.opened))...)
}
