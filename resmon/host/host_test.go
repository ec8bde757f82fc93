package host

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"clusd/resmon/pb"
	"clusd/resmon/types"
)

// StopAll skips contained resources, which the guardian kills itself.
func TestStopAllLeavesScopes(t *testing.T) {
	s := &server{resources: map[string]*resource{"app": {id: "app", info: types.Info{Contained: true}, phase: pb.Phase_ON}}}
	out, err := s.StopAll(t.Context(), nil)
	if err != nil || len(out.GetStopped()) > 0 || s.resources["app"].phase != pb.Phase_ON {
		t.Errorf("%v, %v", out.GetStopped(), err)
	}
}

// used is an instance that is slow to terminate, and reports when it has.
type used struct {
	polled
	takes time.Duration
}

func (u used) Terminate(ctx context.Context) error {
	select {
	case <-time.After(u.takes):
	case <-ctx.Done():
	}
	u.told <- u.id
	return nil
}

func (u used) Active(context.Context) (bool, error) { return false, nil }

// empty is a scope without a process.
type empty struct{ types.Scope }

func (empty) Kill(context.Context) error { return nil }
func (empty) Empty() (bool, error)       { return true, nil }

// A resource stops before the disk that it depends on, but cannot use up all the time.
func TestStopAllInOrder(t *testing.T) {
	for what, c := range map[string]struct {
		time, takes time.Duration
		first       string
	}{
		"quick": {2 * time.Second, 100 * time.Millisecond, "script"}, "slow": {2 * time.Second, time.Minute, "disk"},
		"the lease ends": {150 * time.Millisecond, 100 * time.Millisecond, "disk"},
	} {
		synctest.Test(t, func(t *testing.T) {
			told := make(chan string, 2)
			on := func(id string, takes time.Duration, providers ...types.Provider) *resource {
				return &resource{
					server: &server{calls: &calls{}}, id: id, phase: pb.Phase_ON, spec: types.Resource{Providers: providers},
					instance: used{polled{told: told, id: id}, takes}, scope: empty{},
				}
			}
			s := &server{resources: map[string]*resource{"disk": on("disk", 0), "script": on("script", c.takes, types.Provider{ID: "disk"})}}
			ctx, cancel := context.WithTimeout(t.Context(), c.time)
			defer cancel()
			if _, err := s.StopAll(ctx, nil); err != nil {
				t.Fatal(err)
			}
			if first := <-told; first != c.first {
				t.Errorf("%s: %s was stopped first", what, first)
			}
		})
	}
}

// While StopAll terminates a role, neither its instance nor clusd runs a second termination.
func TestStopAllRunsAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		told := make(chan string, 3)
		s := &server{calls: &calls{}, resources: map[string]*resource{}}
		for id, takes := range map[string]time.Duration{"role": 100 * time.Millisecond, "instance": 0} {
			s.resources[id] = &resource{server: s, id: id, phase: pb.Phase_ON, instance: used{polled{told: told, id: id}, takes}, scope: empty{}}
		}
		s.resources["role"].spec.Clone = &types.Clone{Instance: &types.Resource{ID: "instance"}}
		go s.StopAll(t.Context(), nil)
		synctest.Wait()
		out, err := s.callResource(t.Context(), &pb.CallRequest{Verb: pb.Verb_TERMINATE, Id: "role", Number: 1})
		if err != nil || !out.GetProved() || len(told) == 0 {
			t.Errorf("the Terminate of clusd: %v, %v, after %d terminations", out, err, len(told))
		}
		time.Sleep(time.Second)
		if count, first := len(told), <-told; count != 2 || first != "role" {
			t.Errorf("%d terminations, the first of the %s", count, first)
		}
	})
}

// late is an instance and a scope in which one call blocks until its deadline.
type late struct {
	types.Instance
	types.Scope
	call string
}

func (l late) wait(ctx context.Context, call string) error {
	if l.call != call {
		return nil
	}
	<-ctx.Done()
	return context.Cause(ctx)
}

func (l late) Terminate(ctx context.Context) error      { return l.wait(ctx, "Terminate") }
func (l late) Kill(ctx context.Context) error           { return l.wait(ctx, "Kill") }
func (l late) Active(ctx context.Context) (bool, error) { return false, l.wait(ctx, "Active") }
func (late) Empty() (bool, error)                       { return true, nil }

// A Terminate that cannot finish fails before its deadline, at which the host would be killed with
// all its resources.
func TestLateTerminate(t *testing.T) {
	for _, call := range []string{"Terminate", "Kill", "Active"} {
		synctest.Test(t, func(t *testing.T) {
			l := late{call: call}
			r := &resource{server: &server{calls: &calls{}}, id: "r", phase: pb.Phase_ON, instance: l, scope: l}
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			if err := r.terminate(ctx, 1); !errors.Is(err, errLate) || ctx.Err() != nil {
				t.Errorf("%s: %v, %v", call, err, ctx.Err())
			}
		})
	}
}

// polled is a type and an instance that reports each poll.
type polled struct {
	types.Instance
	told chan string
	id   string
}

func (p polled) Open(_ types.Env, r types.Resource) (types.Instance, error) {
	return polled{told: p.told, id: r.ID}, nil
}

func (p polled) Online(context.Context) error { return nil }

func (p polled) Close() error { return nil }

func (p polled) IsAlive(context.Context) error {
	p.told <- p.id
	return nil
}

// Lengthening one resource's poll interval does not delay another's polls, whichever was next.
func TestLongerInterval(t *testing.T) {
	for changed, other := range map[string]string{"a": "b", "b": "a"} {
		synctest.Test(t, func(t *testing.T) {
			code := polled{told: make(chan string, 10)}
			known, err := types.NewRegistry([]types.Kind{{Info: types.Info{Name: "Polled"}, Code: code}})
			if err != nil {
				t.Fatal(err)
			}
			s := &server{types: known, resources: map[string]*resource{}, calls: &calls{}, poller: newPoller()}
			for _, id := range []string{"a", "b"} {
				err = s.open(t.Context(), types.Resource{ID: id, Type: "Polled", IsAlive: 5 * time.Second})
				if err = errors.Join(err, s.find(id).online(t.Context(), 1, nil)); err != nil {
					t.Fatal(err)
				}
			}
			if err = s.open(t.Context(), types.Resource{ID: changed, Type: "Polled", IsAlive: time.Hour}); err != nil {
				t.Fatal(err)
			}
			select {
			case id := <-code.told:
				if id != other {
					t.Errorf("%s was polled, want %s", id, other)
				}
			case <-time.After(6 * time.Second):
				t.Errorf("%s, which is polled each 5 s, was not since %s is polled each hour", other, changed)
			}
		})
	}
}

// After its type is upgraded, an open resource comes online with the new code, because the old code
// may prove a stop differently.
func TestOtherCode(t *testing.T) {
	for what, next := range map[string]types.Info{"contained": {Contained: true}, "file": {File: "/new"}, "version": {Version: "2"}} {
		s := &server{resources: map[string]*resource{}, calls: &calls{}, poller: newPoller()}
		code := polled{}
		for _, info := range []types.Info{{}, next} {
			info.Name, code.told = "Polled", make(chan string)
			known, err := types.NewRegistry([]types.Kind{{Info: info, Code: code}})
			if err != nil {
				t.Fatal(err)
			}
			s.types = known
			if err = s.open(t.Context(), types.Resource{ID: "a", Type: "Polled"}); err != nil {
				t.Fatal(err)
			}
		}
		if err := s.find("a").online(t.Context(), 1, nil); err != nil {
			t.Fatal(err)
		}
		if has, _ := s.find("a").instance.(polled); has.told != code.told {
			t.Errorf("another %s: it is online with the old code", what)
		}
	}
}
