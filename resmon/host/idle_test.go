package host

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"clusd/resmon/pb"
	"clusd/resmon/types"
)

// countedFile is a calls file that counts its writes.
type countedFile struct{ writes atomic.Int64 }

func (f *countedFile) WriteAt(data []byte, _ int64) (int, error) {
	f.writes.Add(1)
	return len(data), nil
}

// programScope is a scope whose program runs until the test calls exit.
type programScope struct {
	empty
	exit func(error)
}

type runningProgram struct{ types.Process }

func (runningProgram) Left() bool { return false }

func (s *programScope) Start(_ types.Command, exited func(error)) (types.Process, error) {
	s.exit = exited
	return runningProgram{}, nil
}

// newApplicationHost returns a host with the generic types, and its calls file.
func newApplicationHost(t *testing.T) (*server, *countedFile) {
	t.Helper()
	known, err := types.NewRegistry(types.Generic())
	if err != nil {
		t.Fatal(err)
	}
	file := &countedFile{}
	return &server{types: known, resources: map[string]*resource{}, calls: &calls{file: file}, poller: newPoller()}, file
}

func application(id string) types.Resource {
	return types.Resource{ID: id, Type: "Generic Application", Properties: types.Properties{"CommandLine": "/bin/serve"}}
}

func startApplication(t *testing.T, s *server, id string) (*resource, *programScope) {
	t.Helper()
	if err := s.open(t.Context(), application(id)); err != nil {
		t.Fatal(err)
	}
	r, scope := s.find(id), &programScope{}
	r.scope = scope
	if err := r.online(t.Context(), 1, nil); err != nil {
		t.Fatal(err)
	}
	return r, scope
}

func TestIdleApplicationsWriteLittle(t *testing.T) {
	const applications, budget = 100, 15 * 60 // writes a minute
	synctest.Test(t, func(t *testing.T) {
		s, file := newApplicationHost(t)
		for i := range applications {
			startApplication(t, s, fmt.Sprint("application", i))
		}
		file.writes.Store(0)
		time.Sleep(time.Minute)
		synctest.Wait()
		// Each is still checked once, and the file names it meanwhile.
		if writes := file.writes.Load(); writes > budget || writes < applications {
			t.Errorf("%d idle applications write the calls file %d times a minute, want %d to %d", applications, writes, applications, budget)
		}
	})
}

// An exit needs no LooksAlive to be noticed, even if maintenance mode has hidden it.
func TestExitOfApplicationNeedsNoPoll(t *testing.T) {
	for _, maintenance := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s, _ := newApplicationHost(t)
			r, scope := startApplication(t, s, "web")
			spec := application("web")
			spec.Maintenance = maintenance
			r.respecify(spec)
			scope.exit(nil)
			r.respecify(application("web"))
			time.Sleep(time.Millisecond) // far less than any interval
			synctest.Wait()
			r.mu.Lock()
			defer r.mu.Unlock()
			if r.phase != pb.Phase_FAILED || !strings.Contains(r.reason, "ended by itself") {
				t.Errorf("maintenance %t: the phase is %v, for the reason %q", maintenance, r.phase, r.reason)
			}
		})
	}
}
