package engine

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"clusd/clusdb/registry"
)

// The history is volatile, so that a plan can write it cheaply. The recorder copies it to a ring of
// hidden records, which continues it after a stop of the whole cluster.
//
// All releases share these two rings, so their size is fixed. Observations would crowd the decisions
// out of them. So the recorder also copies each entry to a long ring, which release 0.5.0 and earlier
// ones neither read nor write.

const (
	archiveHeadRecord = registry.HiddenDecisions + "head"
	longSlots         = 4 * historySlots

	// Limits of one command. It holds each entry twice.
	maxArchivedAtOnce = 512
	maxArchivedBytes  = 512 << 10
)

func longRecord(position uint64) string {
	return fmt.Sprintf(`%slong\%04d`, registry.HiddenDecisions, position%longSlots)
}

// longEntry is a record of the long ring. It has its position, because an older leader leaves gaps.
type longEntry[E any] struct {
	Position uint64 `json:"position"`
	Entry    E      `json:"entry"`
}

func archiveRecord(position uint64) string {
	return fmt.Sprintf("%s%04d", registry.HiddenDecisions, position%historySlots)
}

// archiveHead says how much of which boot session is archived.
type archiveHead struct {
	Session time.Duration `json:"session"` // ClusterLive.Started
	First   uint64        `json:"first"`   // the position of the session's entry 0
	Next    uint64        `json:"next"`    // the number of its next entry
}

// readArchiveHead returns the head for the boot session of a plan.
func readArchiveHead(tx *registry.Tx, p *plan) (h archiveHead, err error) {
	data, err := tx.Hidden(archiveHeadRecord)
	if err == nil && data != nil {
		err = json.Unmarshal(data, &h)
	}
	if h.Session != p.Cluster.Started || h.Next > p.History {
		h = archiveHead{Session: p.Cluster.Started, First: h.First + h.Next}
	}
	return h, err
}

// archivePart is a run of entries that the archive lacks.
type archivePart struct {
	head    archiveHead // before the entries
	entries [][]byte
	more    bool
}

func (a *archivePart) read(tx *registry.Tx) error {
	p, err := peek[plan](tx, planRecord)
	if err != nil || p == nil || p.Cluster.Started == 0 {
		return err
	}
	if a.head, err = readArchiveHead(tx, p); err != nil {
		return err
	}
	a.head.Next = max(a.head.Next, p.History-min(p.History, historySlots))
	end := min(p.History, a.head.Next+maxArchivedAtOnce)
	n := a.head.Next
	for size := 0; n < end && size < maxArchivedBytes; n++ {
		data, failed := tx.Volatile(historyRecord(n))
		if failed != nil && !errors.Is(failed, registry.ErrNotFound) {
			return failed
		}
		a.entries = append(a.entries, slices.Clone(data))
		size += len(data)
	}
	a.more = n < p.History
	return nil
}

func (a *archivePart) write(tx *registry.Tx) error {
	if a.entries == nil {
		return nil
	}
	h := a.head
	for _, data := range a.entries {
		position := h.First + h.Next
		long, err := json.Marshal(longEntry[json.RawMessage]{position, data})
		if err = errors.Join(err, tx.SetHidden(archiveRecord(position), data), tx.SetHidden(longRecord(position), long)); err != nil {
			return err
		}
		h.Next++
	}
	data, err := json.Marshal(h)
	if err != nil {
		return err
	}
	return tx.SetHidden(archiveHeadRecord, data)
}

// historyEnd returns the head of the archive, and the position after the last entry.
func historyEnd(tx *registry.Tx) (h archiveHead, end uint64, err error) {
	p, err := peek[plan](tx, planRecord)
	if err != nil {
		return h, 0, err
	}
	p = cmp.Or(p, &plan{})
	h, err = readArchiveHead(tx, p)
	return h, h.First + p.History, err
}

// Archive is the part of the history that the recorder has stored. Unlike a newer entry, an entry
// in it keeps its position after a power cut of all nodes.
type Archive struct {
	First, End uint64 // the position of the oldest entry, and the one after the newest

	tx     *registry.Tx
	head   archiveHead
	newest uint64 // the position after the last entry of the history, which may not be stored yet
}

// ReadArchive returns the archive of a snapshot. It is valid as long as tx.
func ReadArchive(tx *registry.Tx) (*Archive, error) {
	h, end, err := historyEnd(tx)
	if err != nil {
		return nil, err
	}
	first := end - min(end, longSlots)
	return &Archive{First: first, End: max(first, h.First+h.Next), tx: tx, head: h, newest: end}, nil
}

// Entry returns the entry at a position from First to End-1, or nil if it is missing.
func (a *Archive) Entry(position uint64) (*Entry, error) {
	if a.newest-position > historySlots {
		long, err := readHidden[longEntry[*Entry]](a.tx, longRecord(position))
		if err != nil || long == nil || long.Position != position {
			return nil, err
		}
		return long.Entry, nil
	}
	if position >= a.head.First {
		return peek[Entry](a.tx, historyRecord(position-a.head.First))
	}
	return readHidden[Entry](a.tx, archiveRecord(position))
}

// eachDecision visits the last historySlots decisions, newest first, until visit returns false.
func eachDecision(tx *registry.Tx, visit func(*Entry) bool) error {
	a, err := ReadArchive(tx)
	if err != nil {
		return err
	}
	for position, visited := a.newest, 0; position > a.First && visited < historySlots; position-- {
		e, failed := a.Entry(position - 1)
		if failed != nil {
			return failed
		}
		if e == nil || e.Observed != nil {
			continue
		}
		visited++
		if !visit(e) {
			break
		}
	}
	return nil
}

// readHidden decodes a hidden record. It returns nil if the record is absent.
func readHidden[T any](tx *registry.Tx, name string) (*T, error) {
	data, err := tx.Hidden(name)
	if err != nil || data == nil {
		return nil, err
	}
	v := new(T)
	return v, json.Unmarshal(data, v)
}
