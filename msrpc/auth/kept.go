package auth

import (
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// timestampGranularity exceeds the coarsest timestamp resolution of file systems. A file that was
// read within this time of its last change may have changed again without a new timestamp.
const timestampGranularity = 50 * time.Millisecond

// watchedFile caches the parsed contents of a file of secrets and reloads them when the file
// changes. While a changed file is invalid, the last valid contents stay in effect. It is safe for
// concurrent use.
type watchedFile[T any] struct {
	// OnReloadError, if set, is called once per change with the reason why a changed file was
	// rejected. Set it before use.
	OnReloadError func(error)

	path string
	load func(path string) (T, fileStamp, error)
	now  atomic.Pointer[version[T]]
	mu   sync.Mutex // one reload at a time
}

// version is an immutable snapshot of the file's contents at readAt.
type version[T any] struct {
	value  T
	stamp  fileStamp // of the last file tried, valid or not; zero when there was none
	readAt time.Time
}

// stale reports whether a file with this stamp may differ from the one read.
func (v *version[T]) stale(stamp fileStamp) bool {
	newest := max(stamp.mtime.Nano(), stamp.ctime.Nano())
	return v.stamp != stamp || v.readAt.UnixNano()-newest < int64(timestampGranularity)
}

func (k *watchedFile[T]) read() (*version[T], error) {
	v := &version[T]{readAt: time.Now()}
	var err error
	v.value, v.stamp, err = k.load(k.path)
	return v, err
}

// current returns the file's contents, reloading them if the file has changed.
func (k *watchedFile[T]) current() T {
	var stamp fileStamp // stays zero when the file is gone
	if fi, err := os.Stat(k.path); err == nil {
		stamp = stampOf(fi)
	}
	was := k.now.Load()
	if !was.stale(stamp) {
		return was.value
	}
	k.mu.Lock()
	was = k.now.Load()
	if !was.stale(stamp) {
		k.mu.Unlock()
		return was.value
	}
	fresh, err := k.read()
	if err != nil {
		fresh.value = was.value
	}
	k.now.Store(fresh)
	k.mu.Unlock()
	if err != nil && fresh.stamp != was.stamp && k.OnReloadError != nil {
		k.OnReloadError(err)
	}
	return fresh.value
}

// readPrivate reads a file of secrets of at most limit bytes, after checking its owner and mode.
// what describes the file in errors.
func readPrivate(what, path string, limit int) ([]byte, fileStamp, error) {
	file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // do not block on a FIFO
	if err != nil {
		return nil, fileStamp{}, fmt.Errorf("%s: %w", what, err)
	}
	defer func() { _ = file.Close() }()
	fi, err := file.Stat()
	if err != nil {
		return nil, fileStamp{}, fmt.Errorf("%s: %w", what, err)
	}
	stamp := stampOf(fi)
	if err = checkPrivate(what, path, fi); err != nil {
		return nil, stamp, err
	}
	data, err := io.ReadAll(io.LimitReader(file, int64(limit)+1))
	if err != nil {
		return nil, stamp, fmt.Errorf("%s: %w", what, err)
	}
	if len(data) > limit {
		return nil, stamp, fmt.Errorf("%s %s is larger than %d bytes", what, path, limit)
	}
	return data, stamp, nil
}

// fileStamp identifies a version of a file. It is only reliable once its newest timestamp is older
// than timestampGranularity.
type fileStamp struct {
	dev, ino     uint64
	mtime, ctime syscall.Timespec
	size         int64
}
