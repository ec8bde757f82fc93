package agent

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"clusd/internal/workload/postgres/pgdata"
)

// This file reads and marks the files of pg_wal. Along one history, the names of segments sort in
// the order in which they are archived. So a text is a bound in the archive: a name itself is the
// bound before that segment.

// boundAfter returns the bound between a segment and the next one.
func boundAfter(segment string) string { return segment + "+" }

// timelineOfFile returns the timeline of a segment, a history file or a bound. That of "" is 0.
func timelineOfFile(name string) uint64 {
	timeline, _ := strconv.ParseUint(name[:min(len(name), 8)], 16, 32)
	return timeline
}

var historyFileName = regexp.MustCompile(`^[0-9A-F]{8}\.history$`)

// walListing is the content of pg_wal at one moment. Its lists are sorted.
type walListing struct {
	dir         pgdata.Directory
	files       []string
	ready, done []string // the files with each status; a standby calls all that it receives done
	history     history  // of the newest timeline
	size        uint64   // of a segment
}

func listWAL(data pgdata.Directory) (*walListing, error) {
	w := &walListing{dir: data.Beside("/pg_wal"), history: history{timeline: 1}}
	statuses, err := w.statuses().Names()
	if err != nil {
		return nil, err
	}
	for _, status := range statuses {
		switch ending := filepath.Ext(status); ending {
		case ".ready":
			w.ready = append(w.ready, strings.TrimSuffix(status, ending))
		case ".done":
			w.done = append(w.done, strings.TrimSuffix(status, ending))
		}
	}
	slices.Sort(w.ready)
	slices.Sort(w.done)
	if w.files, err = w.dir.Names(); err != nil {
		return nil, err
	}
	if name := lastMatch(w.files, historyFileName); name != "" {
		text, unread := w.dir.Read(name)
		if unread != nil {
			return nil, unread
		}
		w.history = parseHistory(timelineOfFile(name), text)
	}
	info, err := os.Stat(filepath.Join(w.dir.Path(), lastMatch(w.files, pgdata.SegmentName)))
	if err != nil || info.IsDir() || info.Size() < 1<<20 || info.Size() > 1<<30 {
		return nil, cmp.Or(err, fmt.Errorf("%s has no valid segment", w.dir.Path()))
	}
	w.size = uint64(info.Size())
	return w, nil
}

func lastMatch(names []string, pattern *regexp.Regexp) string {
	for _, name := range slices.Backward(names) {
		if pattern.MatchString(name) {
			return name
		}
	}
	return ""
}

func inSorted(names []string, name string) bool {
	_, found := slices.BinarySearch(names, name)
	return found
}

func (w *walListing) statuses() pgdata.Directory { return w.dir.Beside("/archive_status") }

// index returns the number of the segment that a name or a bound has.
func (w *walListing) index(name string) uint64 {
	start, _ := segmentStart(name[:min(len(name), 24)], w.size) // 0 is before all segments
	return uint64(start) / w.size
}

// name returns the file from which a recovery reads a segment. The segment of a fork belongs to the
// new timeline.
func (w *walListing) name(index uint64) string {
	timeline := w.history.timeline
	for _, parent := range slices.Backward(slices.Sorted(maps.Keys(w.history.ends))) {
		if uint64(w.history.ends[parent])/w.size <= index {
			break
		}
		timeline = parent
	}
	return segmentFile(timeline, index, w.size)
}

// newest returns the last segment that is complete, or "". A copy or a crash may leave complete
// segments without a status, so those count too whose successor has begun.
func (w *walListing) newest() string {
	last := max(lastMatch(w.ready, pgdata.SegmentName), lastMatch(w.done, pgdata.SegmentName))
	for _, name := range w.files {
		if index := w.index(name); name > last && index > 0 && name == w.name(index) {
			if !w.begun(name) {
				break
			}
			last = max(last, w.name(index-1))
		}
	}
	return last
}

// begun tells a segment with WAL from an empty or recycled one, by the address in its first page.
func (w *walListing) begun(name string) bool {
	var header bytes.Buffer
	return copySegment(&header, w.dir, name, 16) == nil && binary.NativeEndian.Uint64(header.Bytes()[8:]) == w.index(name)*w.size
}

// recycled returns the files that wait for future WAL. Each has been renamed, so its first page has
// a lower address than its name. A file that cannot be read does not count.
func (w *walListing) recycled() (names []string) {
	for _, name := range slices.Backward(w.files) {
		if !pgdata.SegmentName.MatchString(name) {
			continue
		}
		var header bytes.Buffer
		if copySegment(&header, w.dir, name, 16) != nil {
			break
		}
		address := binary.NativeEndian.Uint64(header.Bytes()[8:])
		if address >= w.index(name)*w.size {
			break
		}
		if address != 0 { // a new file has zeros, and a server with wal_recycle off makes those too
			names = append(names, name)
		}
	}
	return names
}

// first returns the number of the segment at a bound. The bound may lie beyond a fork, because a
// primary can archive WAL that no standby has received.
func (w *walListing) first(bound string) uint64 {
	index := w.index(bound)
	for timeline, fork := range w.history.ends {
		if timeline >= timelineOfFile(bound) {
			index = min(index, uint64(fork)/w.size)
		}
	}
	return index
}

// between yields the segments of the history between two bounds, or none if the first is unknown.
func (w *walListing) between(from, to string) iter.Seq[string] {
	return func(yield func(string) bool) {
		if from == "" || timelineOfFile(to) > w.history.timeline {
			return
		}
		for index := w.first(from); ; index++ {
			if name := w.name(index); name >= to || name >= from && !yield(name) {
				return
			}
		}
	}
}

// archived returns the bound before which a primary has archived all.
func (w *walListing) archived() string {
	if at := slices.IndexFunc(w.ready, pgdata.SegmentName.MatchString); at >= 0 {
		// The listing is not atomic, so it may lack an earlier file that has just become ready.
		before, _ := slices.BinarySearch(w.done, w.ready[at])
		if last := lastMatch(w.done[:before], pgdata.SegmentName); last != "" {
			return boundAfter(last)
		}
	} else if last := lastMatch(w.done, pgdata.SegmentName); last != "" {
		return boundAfter(last)
	}
	return w.files[slices.IndexFunc(w.files, pgdata.SegmentName.MatchString)]
}

// waiting returns the segments after a bound that wait for the archiver.
func (w *walListing) waiting(bound string) []string {
	return slices.DeleteFunc(slices.Clone(w.ready), func(name string) bool { return name < bound || !pgdata.SegmentName.MatchString(name) })
}

// mark tells the archiver whether it must archive a file. The mark need not be durable, because
// each start of a primary is a promotion, which sets all marks again.
func (w *walListing) mark(name string, ready bool) error {
	from, to := name+".ready", name+".done"
	if ready {
		from, to = to, from
	}
	root, err := w.statuses().Open()
	if err != nil {
		return err
	}
	if err = root.Rename(from, to); errors.Is(err, os.ErrNotExist) {
		err = w.statuses().Write(to, "")
	}
	return errors.Join(err, root.Close())
}

// longestWait returns how long the oldest segment has waited for the archiver.
func (w *walListing) longestWait(now time.Time) time.Duration {
	waiting := w.waiting("")
	if len(waiting) == 0 {
		return 0
	}
	info, err := os.Lstat(w.statuses().Below(waiting[0] + ".ready").Path())
	if err != nil && len(waiting) > 1 { // it has just been archived
		info, err = os.Lstat(w.statuses().Below(waiting[len(waiting)/2] + ".ready").Path())
	}
	if err != nil {
		return 0
	}
	return now.Sub(info.ModTime())
}
