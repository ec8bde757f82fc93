package main

import (
	"io"
	"strings"
	"testing"

	"clusd/internal/api/control"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

func requestOperation(t *testing.T, s *server, operation, request string) error {
	t.Helper()
	login(t, s.start(t))
	root := newApp().root()
	root.SetArgs([]string{"module", operation})
	root.SetIn(strings.NewReader(request))
	root.SetOut(io.Discard)
	root.SetErr(io.Discard)
	return root.ExecuteContext(t.Context())
}

// After a lost response, only an object that was missing before counts as created.
func TestLostSetCreation(t *testing.T) {
	for _, existed := range []bool{false, true} {
		s := &server{}
		s.answers = []any{
			func() wire.OpenGroupSetOut {
				if existed || s.count("ApiClusterControl") > 0 {
					return wire.OpenGroupSetOut{}
				}
				return wire.OpenGroupSetOut{Status: uint32(win32.ErrGroupsetNotFound)}
			},
			func() wire.ClusterControlOut {
				if s.count("ApiClusterControl") == 1 {
					s.cut()
				}
				return wire.ClusterControlOut{Status: uint32(win32.ErrObjectAlreadyExists)}
			},
		}
		if err := requestOperation(t, s, "create-set", `{"class": "group set", "name": "Shops"}`); (err != nil) != existed {
			t.Errorf("existed %v: %v\n%s", existed, err, s.calls())
		}
	}
}

func TestLostLeaseRelease(t *testing.T) {
	s := &server{}
	s.answers = []any{func(in wire.ResourceControlIn) wire.ResourceControlOut {
		if in.ControlCode&control.Modifies != 0 {
			s.cut()
		}
		return wire.ResourceControlOut{}
	}}
	err := requestOperation(t, s, "update-lease", `{"class": "resource", "name": "ip", "release": true}`)
	if err == nil || !strings.Contains(err.Error(), "whether the lease was released") {
		t.Errorf("%v\n%s", err, s.calls())
	}
}
