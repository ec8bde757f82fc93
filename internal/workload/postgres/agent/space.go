package agent

import "fmt"

// promotionRoom is the free space that a promotion needs, in bytes: a few files of WAL.
const promotionRoom = 48 << 20

// checkSpace refuses a disk on which a promotion would fail. After that failure, no other member
// could be promoted.
func (s *supervisor) checkSpace() error {
	for _, d := range []directory{s.dir, s.dir.beside("/pg_wal")} {
		if room, err := d.room(); err == nil && room < promotionRoom {
			return fmt.Errorf("the disk of %s is full: make room", d.path)
		}
	}
	return nil
}
