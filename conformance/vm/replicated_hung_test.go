//go:build long

package vm

import "testing"

// Each disk in turn stops answering without an error, and later completes its requests.
func testHungDisk(t *testing.T, s *site) {
	t.Helper()
	hang := func(m *machine) (restore func()) {
		restore = m.slowDisk(t, 1)
		eventually(t, func() error { return m.peer.expect("sleep 5; clusctl status || true", "does not answer") })
		return restore
	}
	restore := hang(s.last.primary.peer)
	s.awaitWrites(t)
	restore()
	s.heal(t)
	hang(s.last.primary)()
}
