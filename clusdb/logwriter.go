package clusdb

import "golang.org/x/sys/unix"

// withLog runs f with exclusive access to the write-ahead log and returns its error.
func (n *node) withLog(f func() error) error { return n.do(f) }

// queueLog is withLog for the raft goroutine. It does not wait for f.
func (n *node) queueLog(f func()) { f() }

// awaitThaw blocks while the file system of the database is frozen. Badger writes through memory
// maps. A goroutine that blocks in a page fault cannot be preempted, so the next garbage
// collection would stop the whole process, and the leases with it. A goroutine that blocks in a
// system call stops nothing else, and an empty write is such a call.
func (db *DB) awaitThaw() { _, _ = unix.Pwrite(int(db.lock.Fd()), nil, 0) }
