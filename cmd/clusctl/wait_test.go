package main

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"clusd/internal/frontend/exit"
	"clusd/opnums/wire"
)

// More states of a group.
const (
	isOnline  = 0
	isOffline = 1
	isPartial = 3
)

// whyAnswer returns the reply of a mock server to a why question.
func whyAnswer(text string) wire.ClusterControlOut {
	return wire.ClusterControlOut{OutBuffer: []byte(text), OutBufferSize: uint32(len(text)), BytesReturned: uint32(len(text))}
}

// --wait ends with the true outcome. The group is in the first state until the server has answered
// the given number of why questions with first, and in the second state afterwards.
func TestWaitOutcome(t *testing.T) {
	t.Parallel()
	const (
		busy, idle = `{"detail":{"busy":true}}`, `{"detail":{}}`
		broken     = `{"failed":{"r":{"text":"exit status 1"}},"detail":{"members":[{"id":"r","name":"web"}]}}`
	)
	var commands sync.WaitGroup
	defer commands.Wait()
	for name, c := range map[string]struct {
		verb          string
		state, then   uint32
		questions     int32
		first, answer string
		want          string // part of the error; "" for success
	}{
		"exits at once":        {"online", isOnline, failed, 1, idle, broken, `Resource "web" failed: exit status 1`},
		"fails over":           {"online", failed, isOnline, 2, busy, idle, ""},
		"waits for a provider": {"online", isOffline, isOnline, 2, busy, idle, ""},
		"stays partial":        {"online", isPartial, isPartial, 0, idle, idle, "stays PartialOnline"},
		"empty":                {"online", isOffline, isOffline, 0, idle, idle, "has no resources"},
		"empty, other server":  {"online", isOffline, isOffline, 0, `{}`, `{}`, "has no resources"},
		"fails after its move": {"move", isOffline, failed, 2, busy, broken, "has failed"},
		"exits at once there":  {"move", isOnline, failed, 1, idle, broken, "has failed"},
		"moves while offline":  {"move", isOffline, isOffline, 0, idle, idle, ""},
	} {
		var asked atomic.Int32
		s := &server{answers: []any{
			func() wire.GetGroupStateOut {
				if asked.Load() < c.questions {
					return wire.GetGroupStateOut{State: c.state}
				}
				return wire.GetGroupStateOut{State: c.then}
			},
			func() wire.ClusterControlOut {
				if asked.Add(1) <= c.questions {
					return whyAnswer(c.first)
				}
				return whyAnswer(c.answer)
			},
		}}
		args := []string{"group", c.verb, "Shop", "--wait-timeout", "1m"}
		if c.verb == "move" {
			args = append(args, "--yes")
		}
		host := s.start(t)
		commands.Go(func() {
			_, err := clusctl(t, host, args...)
			if c.want == "" && err != nil || c.want != "" && (exit.Code(err) != exit.Failure || !strings.Contains(err.Error(), c.want)) {
				t.Errorf("%s: %v, want %q", name, err, c.want)
			}
		})
	}
}

// A group that restarts between two polls looks Online each time, but does not count as started.
func TestWaitSeesRestarts(t *testing.T) {
	t.Parallel()
	var asked atomic.Int32
	s := &server{answers: []any{func() wire.ClusterControlOut {
		return whyAnswer(fmt.Sprintf(`{"detail":{"since":"2026-01-02T03:04:0%dZ"}}`, min(asked.Add(1), 9)))
	}}}
	if _, err := clusctl(t, s.start(t), "group", "online", "Shop", "--wait"); err != nil || asked.Load() < 10 {
		t.Errorf("%d questions, want more than the 9 restarts: %v", asked.Load(), err)
	}
}

// A request that is refused while the group fails over is repeated. One that is refused for another
// reason fails.
func TestRefusedWhileBusy(t *testing.T) {
	t.Parallel()
	for _, command := range []string{"group rm Shop --resources --yes", "group offline Shop --yes --wait"} {
		for busy, code := range map[bool]int{true: 0, false: exit.Failure} {
			s := &server{}
			s.answers = []any{
				after(5, wire.OfflineGroupOut{Status: notPossible}, wire.OfflineGroupOut{}),
				after(5, wire.DeleteGroupOut{Status: notPossible}, wire.DeleteGroupOut{}),
				whyAnswer(fmt.Sprintf(`{"detail":{"busy":%t}}`, busy)),
				func() wire.GetGroupStateOut {
					if s.count("ApiOfflineGroup") <= 5 {
						return wire.GetGroupStateOut{State: failed}
					}
					return wire.GetGroupStateOut{State: isOffline}
				},
			}
			if _, err := clusctl(t, s.start(t), strings.Fields(command)...); exit.Code(err) != code {
				t.Errorf("clusctl %s, busy %t: %v", command, busy, err)
			}
		}
	}
}
