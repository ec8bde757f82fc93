package backup

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"clusd/internal/workload/postgres/pgclient"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/pgwal"
	"clusd/resmon/types"
)

// The directory beside the data directory that has the state of archiving. It outlasts rewinds and
// copies.
const (
	archiveEnding = "~archive"
	ledgerFile    = "ledger"
	receiptFile   = "receipt" // names the last segment that the archiver of this node has delivered
)

// ledger is what a member knows of the archive. The primary writes it. Every member keeps the newest
// one that it has seen in a node attribute and in a file. An old ledger is safe: it makes members
// keep more WAL, and archive some of it again.
type ledger struct {
	Member string `json:"member"` // that keeps this copy
	Epoch  string `json:"epoch"`
	Term   uint64 `json:"term"`
	Serial uint64 `json:"serial"`

	Archived string `json:"archived,omitempty"` // the bound before which no segment is pending
	Timeline uint64 `json:"timeline,omitempty"` // the last whose history file is archived
	Hole     hole   `json:"hole,omitzero"`      // the last one
	Forced   int64  `json:"forced,omitempty"`   // when the epoch has succeeded another, in Unix time

	Place    string    `json:"place,omitempty"`    // of the repository that has been set up
	Unbroken string    `json:"unbroken,omitempty"` // the bound from which that has all WAL
	Backup   backupAge `json:"backup,omitzero"`    // the last one
}

// hole is a range of segments that the member who archives could not find, or has given up.
type hole struct {
	First string `json:"first"`
	Last  string `json:"last"`
	Found int64  `json:"found"` // in Unix time

	GivenUp bool `json:"givenUp,omitempty"` // the backlog exceeded its limit
}

// has reports whether a segment is wanted to fill the hole.
func (h hole) has(segment string) bool { return !h.GivenUp && h.First <= segment && segment <= h.Last }

// backupAge is what the findings must know of a backup while the repository does not answer.
type backupAge struct {
	Began    int64  `json:"began"` // in Unix time
	Ended    int64  `json:"ended"`
	FirstWAL string `json:"firstWal"`
}

func ledgerAttribute(clone string) string { return "wal-archive-" + strings.ToLower(clone) }

// decodeLedger returns a zero ledger for a text that is none.
func decodeLedger(text string) (l ledger) {
	if json.Unmarshal([]byte(text), &l) != nil || l.Archived != "" && !pgdata.SegmentName.MatchString(strings.TrimSuffix(l.Archived, "+")) {
		return ledger{}
	}
	return l
}

func ledgerOf(now *situation, p types.PeerView) ledger {
	return decodeLedger(p.Attributes[ledgerAttribute(now.config.Clone)])
}

// merged returns the newer of two ledgers.
func (l ledger) merged(other ledger) ledger {
	if other.Epoch != l.Epoch {
		return l
	}
	// Neither a receipt nor a standby that archives changes the serial. The hole goes with the
	// bound, which may have passed it.
	if other.Term == l.Term {
		l.Archived = max(l.Archived, other.Archived)
		other.Archived = l.Archived
		if other.Hole.Last > l.Hole.Last {
			l.Hole, l.Unbroken = other.Hole, max(l.Unbroken, other.Unbroken)
		} else if l.Hole.Last > other.Hole.Last {
			other.Hole, other.Unbroken = l.Hole, max(l.Unbroken, other.Unbroken)
		}
	}
	if cmp.Or(cmp.Compare(other.Term, l.Term), cmp.Compare(other.Serial, l.Serial)) <= 0 {
		return l
	}
	other.Member = l.Member
	return other
}

func (l ledger) receiptPrefix() string { return fmt.Sprintf("%s %d ", l.Epoch, l.Term) }

// withReceipt adds what the archiver has delivered since the ledger was written, as in a shutdown.
func (l ledger) withReceipt(state pgdata.Directory) ledger {
	text, _ := state.Read(receiptFile) // a standby has none
	if name, ok := strings.CutPrefix(strings.TrimSpace(text), l.receiptPrefix()); ok && pgdata.SegmentName.MatchString(name) {
		l.Archived = max(l.Archived, pgwal.BoundAfter(name))
	}
	return l
}

// of returns the ledger as a member may use it. Only the directory whose promotion was forced takes
// its position into the new epoch. All keep the place, so that an empty mount point does not pass for a
// new repository.
func (l ledger) of(self pgdata.Marker) ledger {
	switch {
	case l.Epoch == self.Epoch:
	case l.Member == self.ID:
		l = ledger{Archived: l.Archived, Timeline: l.Timeline, Place: l.Place, Forced: time.Now().Unix()}
	case l.Epoch != "":
		l = ledger{Place: l.Place, Forced: time.Now().Unix()}
	default:
		l = ledger{Place: l.Place}
	}
	l.Member, l.Epoch = self.ID, self.Epoch
	return l
}

// shareLedger publishes and stores the ledger, or removes it if nothing is archived.
func (a *archivist) shareLedger(ctx context.Context, now *situation) error {
	var text string
	var value *string
	if a.active {
		encoded, _ := json.Marshal(a.ledger) //nolint:errchkjson // all fields can be encoded
		text, value = string(encoded), &text
	}
	if old := a.s.ledger.Swap(new(a.ledger)); old == nil || *old != a.ledger {
		a.s.changes.Notify() // the scheduler's duty depends on it
	}
	name := ledgerAttribute(now.config.Clone)
	for _, p := range now.View.Peers {
		if p.Node != now.config.Node || p.Attributes[name] == text || a.sent == text && time.Since(a.sentAt) < pgclient.AskTime {
			continue
		}
		limited, cancel := context.WithTimeout(ctx, pgclient.AskTime)
		_ = a.s.instance.SetAttribute(limited, name, value) // a later view shows a failure
		cancel()
		a.sent, a.sentAt = text, time.Now()
	}
	switch {
	case a.active:
		return a.state.Write(ledgerFile, text)
	case a.state.Has(ledgerFile):
		return a.state.Remove(ledgerFile)
	}
	return nil
}
