// Package logstore keeps the output of a node's resources on disk, within fixed limits.
//
// Each resource has a directory, named by its ID, with segments 1.log, 2.log and so on. Only the
// newest segment grows, and the oldest ones are removed. No file is renamed, so a reader's position
// stays valid. A segment is text, one line for each line of output:
//
//	2026-01-02T15:04:05.123456789Z start ERROR: cannot open /etc/app.conf
package logstore

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/api/output"
)

// limits bound the use of the disk.
type limits struct {
	segmentBytes int64 // a segment of this size gets no more lines
	segments     int   // for each resource
	totalBytes   int64 // for all resources; beyond it, the oldest segments are removed
	// No output is stored while less is free. It is twice the reserve of the database, which shares
	// the file system.
	minFreeBytes uint64
}

var defaultLimits = limits{segmentBytes: 512 << 10, segments: 4, totalBytes: 256 << 20, minFreeBytes: 1 << 30}

// Store is the output of one node. It is safe for concurrent use, but only in one process.
type Store struct {
	dir     string
	limits  limits
	readers chan struct{}          // holds a token for each read in progress
	problem atomic.Pointer[string] // the error of the last Append; nil if it succeeded

	mu      sync.Mutex     // held while files change; guards what follows
	lost    map[string]int // lines that could not be stored, by resource
	written int64          // bytes since the last check of totalBytes
}

// New returns the store in dir, which is created when it is first needed.
func New(dir string) *Store {
	l := defaultLimits
	return &Store{dir: dir, limits: l, readers: make(chan struct{}, maxReaders), lost: map[string]int{}, written: l.totalBytes}
}

// resourceDir returns the directory of a resource.
func (s *Store) resourceDir(id string) (string, error) {
	if !filepath.IsLocal(id) || strings.ContainsAny(id, "/.") {
		return "", fmt.Errorf("%q is not a valid resource ID", id)
	}
	return filepath.Join(s.dir, id), nil
}

func segmentPath(dir string, number uint64) string {
	return filepath.Join(dir, strconv.FormatUint(number, 10)+".log")
}

// segments returns the numbers of the segments in a directory, oldest first.
func segments(dir string) ([]uint64, error) {
	entries, err := os.ReadDir(dir)
	var numbers []uint64
	for _, e := range entries {
		name, isLog := strings.CutSuffix(e.Name(), ".log")
		if n, invalid := strconv.ParseUint(name, 10, 64); isLog && invalid == nil {
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	return numbers, ignoreMissing(err)
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// Append stores lines of a resource. Lines that cannot be stored are dropped, and a notice takes
// their place later. Only the first of consecutive failures returns its error.
func (s *Store) Append(id string, lines []output.Line) error {
	if len(lines) == 0 {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	var data []byte
	if n := s.lost[id]; n > 0 {
		text := fmt.Sprintf("lost %d lines: they could not be written to the disk", n)
		data = appendLine(data, output.Line{Time: lines[0].Time, Source: output.Notice, Text: text})
	}
	for _, l := range lines {
		data = appendLine(data, l)
	}
	err := s.write(id, data)
	if err == nil {
		delete(s.lost, id)
		s.problem.Store(nil)
		return nil
	}
	s.lost[id] += len(lines)
	if s.problem.Swap(new(err.Error())) != nil {
		return nil
	}
	return err
}

// appendLine appends the stored form of a line.
func appendLine(data []byte, l output.Line) []byte {
	data = l.Time.UTC().AppendFormat(data, time.RFC3339Nano)
	source := strings.ReplaceAll(output.Escape(cmp.Or(l.Source, "-")), " ", "_")
	return fmt.Appendf(data, " %s %s\n", source, output.Escape(l.Text))
}

// write appends whole lines to the newest segments of a resource. s.mu is held.
func (s *Store) write(id string, data []byte) error {
	dir, err := s.resourceDir(id)
	if err != nil {
		return err
	}
	if err = os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if err = s.makeRoom(); err != nil {
		return err
	}
	numbers, err := segments(dir)
	if err != nil {
		return err
	}
	if len(numbers) == 0 {
		numbers = []uint64{1}
	}
	for s.written += int64(len(data)); ; {
		newest := numbers[len(numbers)-1]
		if data, err = s.fill(segmentPath(dir, newest), data); err != nil || len(data) == 0 {
			return err
		}
		for numbers = append(numbers, newest+1); len(numbers) > s.limits.segments; numbers = numbers[1:] {
			if err = ignoreMissing(os.Remove(segmentPath(dir, numbers[0]))); err != nil {
				return err
			}
		}
	}
}

// fill appends lines to a segment until it is full, and returns the others.
func (s *Store) fill(path string, data []byte) (rest []byte, err error) {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	n := int(min(max(s.limits.segmentBytes-info.Size(), 0), int64(len(data))))
	for n > 0 && data[n-1] != '\n' {
		n++
	}
	if _, err = f.Write(data[:n]); err != nil {
		return nil, errors.Join(err, f.Truncate(info.Size())) // leave no partial line
	}
	return data[n:], nil
}

// makeRoom enforces the limits for the whole node. It lists all files only after a sixteenth of
// totalBytes has been written. s.mu is held.
func (s *Store) makeRoom() error {
	if s.written >= s.limits.totalBytes/16 {
		if err := s.removeOldest(); err != nil {
			return err
		}
		s.written = 0
	}
	var disk unix.Statfs_t
	if err := unix.Statfs(s.dir, &disk); err != nil {
		return fmt.Errorf("find the free space of %s: %w", s.dir, err)
	}
	if free := disk.Bavail * uint64(disk.Bsize); free < s.limits.minFreeBytes {
		return fmt.Errorf("less than %d MiB are free in %s", s.limits.minFreeBytes>>20, s.dir)
	}
	return nil
}

// removeOldest removes segments until the total is within its limit: first the ones that their
// resource no longer writes to, and among equals the oldest. Chatty resources therefore cannot
// displace the last lines of a quiet one. s.mu is held.
func (s *Store) removeOldest() error {
	type segment struct {
		fs.FileInfo
		path  string
		newer int // the number of newer segments of its resource
	}
	ids, err := s.resources()
	if err != nil {
		return err
	}
	var all []segment
	var total int64
	for _, id := range ids {
		dir := filepath.Join(s.dir, id)
		numbers, _ := segments(dir) // a directory that cannot be read is not written to either
		for i, n := range numbers {
			if info, missing := os.Stat(segmentPath(dir, n)); missing == nil {
				all = append(all, segment{info, segmentPath(dir, n), len(numbers) - 1 - i})
				total += info.Size()
			}
		}
	}
	slices.SortFunc(all, func(a, b segment) int { return cmp.Or(b.newer-a.newer, a.ModTime().Compare(b.ModTime())) })
	for ; total > s.limits.totalBytes; all = all[1:] {
		if err = ignoreMissing(os.Remove(all[0].path)); err != nil {
			return err
		}
		total -= all[0].Size()
	}
	return nil
}

// resources returns the IDs of the resources that have a directory.
func (s *Store) resources() ([]string, error) {
	entries, err := os.ReadDir(s.dir)
	var ids []string
	for _, e := range entries {
		if e.IsDir() && e.Name() != "lost+found" {
			ids = append(ids, e.Name())
		}
	}
	return ids, ignoreMissing(err)
}

// Prune removes the output of the resources that deleted selects from those that have any.
func (s *Store) Prune(deleted func(ids []string) ([]string, error)) error {
	ids, err := s.resources()
	if err != nil || len(ids) == 0 {
		return err
	}
	if ids, err = deleted(ids); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range ids {
		dir, failed := s.resourceDir(id)
		if failed == nil { // otherwise the store has not created it
			err = errors.Join(err, os.RemoveAll(dir))
		}
		delete(s.lost, id)
	}
	return err
}

// Err returns the error of the last Append, even if Append did not return it.
func (s *Store) Err() error {
	if problem := s.problem.Load(); problem != nil {
		return errors.New(*problem)
	}
	return nil
}
