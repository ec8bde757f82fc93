package clusdb

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"clusd/clusdb/pb"
	"clusd/clusdb/tick"
	"clusd/internal/api/health"
	"clusd/internal/host/condition"
	"clusd/internal/text/printable"
)

// A node that has conditions sends them to all members, one small page at a time. That needs no
// disk, no leader, no new connection and no large packet, because any of those may be the fault. A
// node without conditions sends nothing. An earlier release ignores the pages.

const (
	conditionInterval = 2 * time.Second       // between two pages
	conditionLifetime = 6 * conditionInterval // of the conditions of a node that sends no more pages

	maxConditions    = 16   // of one node
	maxConditionPage = 1000 // bytes; one condition always fits
	maxConditionName = 120  // bytes of its kind, its text and its network
	maxConditionText = 300  // bytes of its cause and its advice
)

// Conditions returns the registry to which this node's background tasks report.
func (db *DB) Conditions() *condition.Registry { return db.o.Conditions }

// ConditionsOf returns the conditions that a replica reports. It never waits.
func (db *DB) ConditionsOf(copyID uint64) []health.Condition {
	if copyID == db.copyID() {
		return boundConditions(db.Conditions().List())
	}
	return db.reported.of(copyID)
}

// shareConditions is the goroutine that sends this node's conditions.
func (db *DB) shareConditions() error {
	next := tick.New(conditionInterval)
	defer next.Stop()
	files := db.Conditions().Register(openFilesTask)
	defer files.Close()
	defer db.Conditions().AddSource(db.elections.conditions)()
	defer db.Conditions().AddSource((&cutWatch{db: db}).conditions)()
	for last := (&pb.ConditionPage{}); ; {
		select {
		case <-db.done:
			return nil
		case <-next.C:
		}
		files.Report(probeOpenFiles())
		list := db.ConditionsOf(db.copyID())
		if len(list) == 0 && last.Total == 0 {
			continue
		}
		last = nextPage(list, last)
		for _, p := range db.members.Load().List {
			db.sendFrame(p.Copy, true, &pb.Frame{Conditions: last})
		}
	}
}

// boundConditions applies the limits to a list. It drops conditions of the most frequent kinds first.
func boundConditions(list []health.Condition) (bounded []health.Condition) {
	for len(list) > 0 && len(bounded) < maxConditions {
		taken := make(map[health.Kind]bool)
		list = slices.DeleteFunc(list, func(c health.Condition) bool {
			if taken[c.Kind] || len(bounded) == maxConditions {
				return false
			}
			taken[c.Kind], bounded = true, append(bounded, cleanCondition(c))
			return true
		})
	}
	return bounded
}

// cleanCondition makes each text one printable line of a limited length.
func cleanCondition(c health.Condition) health.Condition {
	clean := func(s string, limit int) string {
		s = printable.String(printable.OneLine(s[:min(len(s), 2*limit)]))
		if len(s) > limit {
			s = strings.ToValidUTF8(s[:limit-len("...")], "") + "..."
		}
		return s
	}
	c.Kind = health.Kind(clean(string(c.Kind), maxConditionName))
	c.Text, c.Network = clean(c.Text, maxConditionName), clean(c.Network, maxConditionName)
	c.Cause, c.Advice = clean(c.Cause, maxConditionText), clean(c.Advice, maxConditionText)
	return c
}

// nextPage returns the page of a bounded list that follows last, or the first page after the end.
func nextPage(list []health.Condition, last *pb.ConditionPage) *pb.ConditionPage {
	page := &pb.ConditionPage{Total: uint32(len(list)), First: last.First + uint32(len(last.List))}
	if page.First >= page.Total {
		page.First = 0
	}
	for i, c := range list[page.First:] {
		page.List = append(page.List, &pb.Condition{Kind: string(c.Kind), Text: c.Text, Peer: c.Peer, Network: c.Network, Cause: c.Cause, Advice: c.Advice})
		if proto.Size(page) > maxConditionPage {
			page.List = page.List[:i]
			break
		}
	}
	return page
}

// reportedConditions holds the conditions of the other replicas.
type reportedConditions struct {
	mu sync.Mutex
	by map[uint64]conditionReport // by raft ID
}

type conditionReport struct {
	list []health.Condition // zero where no page has arrived yet
	at   time.Time          // of the last page
}

func (r conditionReport) expired() bool { return time.Since(r.at) > conditionLifetime }

// receive records a page, which may be nil.
func (r *reportedConditions) receive(from uint64, page *pb.ConditionPage) {
	if page == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.by == nil {
		r.by = map[uint64]conditionReport{}
	}
	maps.DeleteFunc(r.by, func(_ uint64, old conditionReport) bool { return old.expired() })
	list := make([]health.Condition, min(page.Total, maxConditions))
	copy(list, r.by[from].list)
	rest := list[min(page.First, uint32(len(list))):]
	for i, c := range page.List[:min(len(page.List), len(rest))] {
		rest[i] = cleanCondition(health.Condition{Kind: health.Kind(c.Kind), Text: c.Text, Peer: c.Peer, Network: c.Network, Cause: c.Cause, Advice: c.Advice})
	}
	r.by[from] = conditionReport{list, time.Now()}
}

func (r *reportedConditions) of(copyID uint64) []health.Condition {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.by[copyID].expired() {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(r.by[copyID].list), func(c health.Condition) bool { return c.Kind == "" })
}
