package clusdb

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb/peer"
)

// A refused connection is logged once. If another service answers at a stopped node's address, the
// connection is retried every second, possibly for weeks.
func TestRefusalsLoggedOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, testRefusalsLoggedOnce)
}

func testRefusalsLoggedOnce(t *testing.T) {
	t.Helper()
	var log logBuffer
	l := &link{log: zerolog.New(&log).Level(zerolog.InfoLevel)}
	refuse := func(id peer.ID, addr string, reason error) func() {
		return func() { l.refused(peer.Refusal{Peer: id, Addr: addr, ByUs: true, Err: &peer.Refused{Reason: reason}}) }
	}
	for _, c := range []struct {
		what string
		do   func()
		said bool
	}{
		{"first", refuse(3, "10.0.0.3:3344", peer.ErrOtherCopy), true},
		{"again", refuse(3, "10.0.0.3:3344", peer.ErrOtherCopy), false},
		{"from another port", refuse(3, "10.0.0.3:50000", peer.ErrOtherCopy), false},
		{"another address", refuse(3, "10.1.0.3:3344", peer.ErrOtherCopy), true},
		{"another copy", refuse(2, "10.0.0.3:3344", peer.ErrOtherCopy), true},
		{"another reason", refuse(3, "10.0.0.3:3344", peer.ErrIncompatible), true},
		{"the first reason", refuse(3, "10.0.0.3:3344", peer.ErrOtherCopy), true},
		{"another copy is connected", func() { l.refusals.forget(2) }, false},
		{"still", refuse(3, "10.0.0.3:3344", peer.ErrOtherCopy), false},
		{"it was connected", func() { l.refusals.forget(3) }, false},
		{"and is off again", refuse(3, "10.0.0.3:3344", peer.ErrOtherCopy), true},
		{"minutes", func() { <-time.After(refusalPause) }, false},
		{"it was tried all the time", refuse(3, "10.0.0.3:3344", peer.ErrOtherCopy), false},
		{"more minutes", func() { <-time.After(refusalPause + time.Second) }, false},
		{"after a pause", refuse(3, "10.0.0.3:3344", peer.ErrOtherCopy), true},
	} {
		before := strings.Count(log.String(), "\n")
		c.do()
		if said := strings.Count(log.String(), "\n") - before; (said == 1) != c.said {
			t.Errorf("%s: %d lines", c.what, said)
		}
	}
}
