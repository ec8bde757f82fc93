package pgwal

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

// BoundAfter returns the bound between a segment and the next one.
func BoundAfter(segment string) string { return segment + "+" }

// TimelineOfFile returns the timeline of a segment, a history file or a bound. That of "" is 0.
func TimelineOfFile(name string) uint64 {
	timeline, _ := strconv.ParseUint(name[:min(len(name), 8)], 16, 32)
	return timeline
}

// HistoryFileName matches the name of the history file of a timeline.
var HistoryFileName = regexp.MustCompile(`^[0-9A-F]{8}\.history$`)

// Listing is the content of pg_wal at one moment. Its lists are sorted.
type Listing struct {
	Dir         pgdata.Directory
	Files       []string
	Ready, Done []string // the files with each status; a standby calls all that it receives done
	History     History  // of the newest timeline
	Size        uint64   // of a segment
}

// List reads the WAL directory of a data directory.
func List(data pgdata.Directory) (*Listing, error) {
	w := &Listing{Dir: data.Beside("/pg_wal"), History: History{Timeline: 1}}
	statuses, err := w.Statuses().Names()
	if err != nil {
		return nil, err
	}
	for _, status := range statuses {
		switch ending := filepath.Ext(status); ending {
		case ".ready":
			w.Ready = append(w.Ready, strings.TrimSuffix(status, ending))
		case ".done":
			w.Done = append(w.Done, strings.TrimSuffix(status, ending))
		}
	}
	slices.Sort(w.Ready)
	slices.Sort(w.Done)
	if w.Files, err = w.Dir.Names(); err != nil {
		return nil, err
	}
	if name := lastMatch(w.Files, HistoryFileName); name != "" {
		text, unread := w.Dir.Read(name)
		if unread != nil {
			return nil, unread
		}
		w.History = ParseHistory(TimelineOfFile(name), text)
	}
	info, err := os.Stat(filepath.Join(w.Dir.Path(), lastMatch(w.Files, pgdata.SegmentName)))
	if err != nil || info.IsDir() || info.Size() < 1<<20 || info.Size() > 1<<30 {
		return nil, cmp.Or(err, fmt.Errorf("%s has no valid segment", w.Dir.Path()))
	}
	w.Size = uint64(info.Size())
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

// InSorted reports whether a sorted list has a name.
func InSorted(names []string, name string) bool {
	_, found := slices.BinarySearch(names, name)
	return found
}

// Statuses returns the directory archive_status.
func (w *Listing) Statuses() pgdata.Directory { return w.Dir.Beside("/archive_status") }

// Index returns the number of the segment that a name or a bound has.
func (w *Listing) Index(name string) uint64 {
	start, _ := SegmentStart(name[:min(len(name), 24)], w.Size) // 0 is before all segments
	return uint64(start) / w.Size
}

// Name returns the file from which a recovery reads a segment. The segment of a fork belongs to the
// new timeline.
func (w *Listing) Name(index uint64) string {
	timeline := w.History.Timeline
	for _, parent := range slices.Backward(slices.Sorted(maps.Keys(w.History.Ends))) {
		if uint64(w.History.Ends[parent])/w.Size <= index {
			break
		}
		timeline = parent
	}
	return SegmentFile(timeline, index, w.Size)
}

// Newest returns the last segment that is complete, or "". A copy or a crash may leave complete
// segments without a status, so those count too whose successor has begun.
func (w *Listing) Newest() string {
	last := max(lastMatch(w.Ready, pgdata.SegmentName), lastMatch(w.Done, pgdata.SegmentName))
	for _, name := range w.Files {
		if index := w.Index(name); name > last && index > 0 && name == w.Name(index) {
			if !w.begun(name) {
				break
			}
			last = max(last, w.Name(index-1))
		}
	}
	return last
}

// begun tells a segment with WAL from an empty or recycled one, by the address in its first page.
func (w *Listing) begun(name string) bool {
	var header bytes.Buffer
	return CopySegment(&header, w.Dir, name, 16) == nil && binary.NativeEndian.Uint64(header.Bytes()[8:]) == w.Index(name)*w.Size
}

// Recycled returns the files that wait for future WAL. Each has been renamed, so its first page has
// a lower address than its name. A file that cannot be read does not count.
func (w *Listing) Recycled() (names []string) {
	for _, name := range slices.Backward(w.Files) {
		if !pgdata.SegmentName.MatchString(name) {
			continue
		}
		var header bytes.Buffer
		if CopySegment(&header, w.Dir, name, 16) != nil {
			break
		}
		address := binary.NativeEndian.Uint64(header.Bytes()[8:])
		if address >= w.Index(name)*w.Size {
			break
		}
		if address != 0 { // a new file has zeros, and a server with wal_recycle off makes those too
			names = append(names, name)
		}
	}
	return names
}

// First returns the number of the segment at a bound. The bound may lie beyond a fork, because a
// primary can archive WAL that no standby has received.
func (w *Listing) First(bound string) uint64 {
	index := w.Index(bound)
	for timeline, fork := range w.History.Ends {
		if timeline >= TimelineOfFile(bound) {
			index = min(index, uint64(fork)/w.Size)
		}
	}
	return index
}

// Between yields the segments of the history between two bounds, or none if the first is unknown.
func (w *Listing) Between(from, to string) iter.Seq[string] {
	return func(yield func(string) bool) {
		if from == "" || TimelineOfFile(to) > w.History.Timeline {
			return
		}
		for index := w.First(from); ; index++ {
			if name := w.Name(index); name >= to || name >= from && !yield(name) {
				return
			}
		}
	}
}

// Archived returns the bound before which a primary has archived all.
func (w *Listing) Archived() string {
	if at := slices.IndexFunc(w.Ready, pgdata.SegmentName.MatchString); at >= 0 {
		// The listing is not atomic, so it may lack an earlier file that has just become ready.
		before, _ := slices.BinarySearch(w.Done, w.Ready[at])
		if last := lastMatch(w.Done[:before], pgdata.SegmentName); last != "" {
			return BoundAfter(last)
		}
	} else if last := lastMatch(w.Done, pgdata.SegmentName); last != "" {
		return BoundAfter(last)
	}
	return w.Files[slices.IndexFunc(w.Files, pgdata.SegmentName.MatchString)]
}

// Waiting returns the segments after a bound that wait for the archiver.
func (w *Listing) Waiting(bound string) []string {
	return slices.DeleteFunc(slices.Clone(w.Ready), func(name string) bool { return name < bound || !pgdata.SegmentName.MatchString(name) })
}

// Mark tells the archiver whether it must archive a file. The mark need not be durable, because
// each start of a primary is a promotion, which sets all marks again.
func (w *Listing) Mark(name string, ready bool) error {
	from, to := name+".ready", name+".done"
	if ready {
		from, to = to, from
	}
	root, err := w.Statuses().Open()
	if err != nil {
		return err
	}
	if err = root.Rename(from, to); errors.Is(err, os.ErrNotExist) {
		err = w.Statuses().Write(to, "")
	}
	return errors.Join(err, root.Close())
}

// LongestWait returns how long the oldest segment has waited for the archiver.
func (w *Listing) LongestWait(now time.Time) time.Duration {
	waiting := w.Waiting("")
	if len(waiting) == 0 {
		return 0
	}
	info, err := os.Lstat(w.Statuses().Below(waiting[0] + ".ready").Path())
	if err != nil && len(waiting) > 1 { // it has just been archived
		info, err = os.Lstat(w.Statuses().Below(waiting[len(waiting)/2] + ".ready").Path())
	}
	if err != nil {
		return 0
	}
	return now.Sub(info.ModTime())
}
