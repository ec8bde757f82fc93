package agent

import (
	"fmt"
	"os"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"clusd/internal/workload/postgres/pgdata"
)

// signalLog is a process that records its signals.
type signalLog []unix.Signal

func (l *signalLog) Signal(s unix.Signal) { *l = append(*l, s) }
func (*signalLog) Left() bool             { return false }

func TestReloadWaitsForLockFile(t *testing.T) {
	var got signalLog
	d, v := ownDirectory(t), &server{Process: &pgdata.Process{Process: &got}}
	if err := d.Renew(); err != nil {
		t.Fatal(err)
	}
	v.reload(d)
	if v.sendReload(d); len(got) > 0 {
		t.Fatalf("a server without a lock file got %v", got)
	}

	t.Chdir(d.Path())
	if err := d.Write("postmaster.pid", fmt.Sprintln(os.Getpid())); err != nil {
		t.Fatal(err)
	}
	v.sendReload(d)
	if v.sendReload(d); !slices.Equal(got, signalLog{unix.SIGHUP}) {
		t.Errorf("the server got %v, want one SIGHUP", got)
	}
}
