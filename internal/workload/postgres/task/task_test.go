package task

import (
	"testing"
	"testing/synctest"
	"time"

	"clusd/internal/api/postgres"
)

// A change that comes while a task is busy ends its next wait, and only that.
func TestNoChangeIsMissed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var n Notifier
		tasks := []Subscription{n.Subscribe(), n.Subscribe()}
		n.Notify()
		n.Notify()
		for _, s := range tasks {
			if first, second := s.Wait(t.Context(), time.Hour), s.Wait(t.Context(), time.Hour); first != 0 || second != time.Hour {
				t.Errorf("a task has waited for %v and %v", first, second)
			}
		}
	})
}

func TestOneFindingOfEachKind(t *testing.T) {
	var f Findings
	f.Set(postgres.DiskFull, "first", "")
	f.Set(postgres.BackupOld, "old", "")
	f.Set(postgres.DiskFull, "second", "")
	f.Set(postgres.BackupOld, "", "")
	if list := f.List(); len(list) != 1 || list[0].Detail != "second" {
		t.Errorf("got %+v", list)
	}
}
