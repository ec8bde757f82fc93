package clusdb

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"clusd/clusdb/pb"
	"clusd/internal/api/health"
	"clusd/internal/host/condition"
	"clusd/internal/text/printable"
)

// knowsCondition reports whether a replica knows that another one reports a kind of condition.
func knowsCondition(db, of *DB, kind health.Kind) bool {
	return slices.ContainsFunc(db.ConditionsOf(of.copyID()), func(c health.Condition) bool { return c.Kind == kind })
}

func TestConditionsNeedNoDiskAndNoLeader(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		d := &disks{}
		w.hook = d.hook
		a, b, c := w.three()
		w.lead(a)
		end := d.stall(c.copyID())
		defer end()
		w.crash(a.copyID())
		known := func() bool { return knowsCondition(b, c, health.BackupFailing) }
		task := c.Conditions().Register(condition.Spec{Kind: health.BackupFailing})
		task.Report(errors.New("no directory"))
		w.until("the condition is known", known)
		if b.HasLeader() {
			t.Error("there is a leader")
		}
		task.Report(nil)
		if time.Sleep(2 * conditionInterval); known() {
			t.Error("the condition outlasts a success")
		}
		task.Report(errors.New("no directory"))
		w.until("it is known again", known)
		end()
		w.crash(c.copyID())
		w.until("the condition of a lost node expires", func() bool { return !known() })
	})
}

func TestConditionOfRepeatedElections(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		a, b, c := w.three()
		for lost := range 3 {
			w.lead(b)
			w.lead(c)
			if w.lead(a); knowsCondition(b, b, health.Elections) {
				t.Fatalf("handovers and %d elections are a condition", lost)
			}
			w.isolate(a.copyID(), true)
			w.until("another node leads", func() bool { return b.HasLeader() && b.node.leader.Load() != a.copyID() })
			w.isolate(a.copyID(), false)
			time.Sleep(20 * time.Second)
		}
		if list := c.ConditionsOf(b.copyID()); len(list) != 1 || list[0].Kind != health.Elections || list[0].Peer != a.NodeID() {
			t.Errorf("after three elections: %+v", list)
		}
		if time.Sleep(health.RepeatWindow); knowsCondition(c, b, health.Elections) {
			t.Error("the condition does not clear")
		}
	})
}

func TestConditionOfASlowDisk(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		var slow atomic.Uint64
		w.hook = func(id uint64, point string) {
			if id == slow.Load() && point == "before log append" {
				time.Sleep(time.Second)
			}
		}
		a, b, c := w.three()
		w.lead(a)
		slow.Store(c.copyID())
		for i := range uint32(20) {
			w.set(a, "n", i)
			if time.Sleep(time.Second); i < 3 && knowsCondition(c, c, health.SlowDisk) {
				t.Fatalf("%d slow writes are a condition", i+1)
			}
		}
		if !knowsCondition(b, c, health.SlowDisk) || knowsCondition(b, a, health.SlowDisk) {
			t.Errorf("the slow node has %v, and the leader %v", b.ConditionsOf(c.copyID()), b.ConditionsOf(a.copyID()))
		}
		w.until("a probe clears the condition of the idle node", func() bool { return !knowsCondition(b, c, health.SlowDisk) })
	})
}

func TestConditionPagesAreSmall(t *testing.T) {
	long := strings.Repeat("ä\n\xff", 500)
	var all []health.Condition
	for i := range 100 {
		all = append(all, health.Condition{Kind: health.Kind(long), Text: fmt.Sprint(i, long), Peer: math.MaxUint32, Network: long, Cause: long, Advice: long})
	}
	rare := health.Condition{Kind: health.TaskFailing}
	list := boundConditions(append(all, rare))
	if len(list) != maxConditions || !slices.Contains(list, rare) {
		t.Fatalf("%d conditions are kept; with the rare kind: %v", len(list), slices.Contains(list, rare))
	}
	var r reportedConditions
	page := &pb.ConditionPage{}
	for range maxConditions {
		page = nextPage(list, page)
		if b, err := proto.Marshal(page); err != nil || len(b) > maxConditionPage {
			t.Fatalf("a page of %d bytes: %v", len(b), err)
		}
		r.receive(1, page)
	}
	if !slices.Equal(r.of(1), list) {
		t.Errorf("received %v", r.of(1))
	}
}

func FuzzConditionPage(f *testing.F) {
	for _, first := range []uint32{0, maxConditions - 1, math.MaxUint32} {
		b, _ := proto.Marshal(&pb.ConditionPage{Total: math.MaxUint32, First: first, List: []*pb.Condition{{Kind: "a", Cause: "\x1b[2J"}, {Kind: "b"}}})
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		var r reportedConditions
		if page := (&pb.ConditionPage{}); proto.Unmarshal(data, page) == nil {
			r.receive(1, page)
		}
		for i, c := range r.of(1) {
			if text := fmt.Sprint(c); i >= maxConditions || len(text) > maxConditionPage || printable.String(text) != text {
				t.Errorf("condition %d is %q", i, text)
			}
		}
	})
}
