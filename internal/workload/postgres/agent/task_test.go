package agent

import (
	"testing"
	"testing/synctest"
	"time"

	"clusd/internal/api/postgres"
)

// A change that comes while a task is busy ends its next wait, and only that.
func TestNoChangeIsMissed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var n notifier
		tasks := []subscription{n.subscribe(), n.subscribe()}
		n.notify()
		n.notify()
		for _, s := range tasks {
			if first, second := s.wait(t.Context(), time.Hour), s.wait(t.Context(), time.Hour); first != 0 || second != time.Hour {
				t.Errorf("a task has waited for %v and %v", first, second)
			}
		}
	})
}

func TestOneFindingOfEachKind(t *testing.T) {
	var f findings
	f.set(postgres.DiskFull, "first", "")
	f.set(postgres.BackupOld, "old", "")
	f.set(postgres.DiskFull, "second", "")
	f.set(postgres.BackupOld, "", "")
	if list := f.list(); len(list) != 1 || list[0].Detail != "second" {
		t.Errorf("got %+v", list)
	}
}
