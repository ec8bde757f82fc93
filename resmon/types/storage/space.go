package storage

import (
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/api/disks"
	"clusd/resmon/types"
)

// A volume is full if less than 1% of it is free, and less than fullBytes.
const (
	fullShare = 100
	fullBytes = 64 << 20
)

// spaceTimeout is how long a poll waits for the figures of a file system.
const spaceTimeout = time.Second

// space reports a mounted volume that is full. That is no failure, because it would be just as full
// on another node.
type space struct {
	asking  inquiry
	lacking atomic.Pointer[string] // the last result of shortage, or nil
}

// check updates the trouble. Other checks find a file system that fails or hangs.
func (s *space) check(ctx context.Context, env types.Env, point string) {
	ctx, cancel := context.WithTimeout(ctx, spaceTimeout)
	defer cancel()
	err := s.asking.ask(ctx, point, func() error {
		var fs unix.Statfs_t
		if err := unix.Statfs(point, &fs); err != nil {
			return err
		}
		before := s.lacking.Load()
		s.lacking.Store(new(shortage(&fs, before != nil && *before != "")))
		return nil
	})
	if err != nil {
		return
	}
	var t types.Trouble
	if lacking := *s.lacking.Load(); lacking != "" {
		t = types.Trouble{Kind: types.InDanger, Text: "the volume at " + point + " " + lacking, Advice: "remove files from it, or enlarge it"}
	}
	types.SetTrouble(env, disks.SpaceTrouble, t)
}

// shortage says what keeps a file system from taking more files, or returns "". One that was full
// needs twice the room, so that the finding does not come and go.
func shortage(fs *unix.Statfs_t, wasFull bool) string {
	block := uint64(fs.Frsize)
	least := min(fs.Blocks*block/fullShare, fullBytes)
	if wasFull {
		least *= 2
	}
	switch {
	case fs.Flags&unix.ST_RDONLY != 0:
		return ""
	case fs.Bavail*block < least:
		return "is full"
	case fs.Files > 0 && fs.Ffree == 0:
		return "has no free inodes"
	}
	return ""
}
