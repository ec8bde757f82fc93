package main

import (
	"bytes"
	"encoding/json"
	"io"
	"reflect"
	"strings"
	"testing"
	"time"

	"clusd/internal/frontend/exit"
	"clusd/opnums/wire"
)

func newSession(t *testing.T) func(line string) *moduleReply {
	t.Helper()
	s := &moduleSession{template: *newApp(), silent: map[string]time.Time{}}
	t.Cleanup(s.disconnect)
	return func(line string) *moduleReply { return s.answer(t.Context(), []byte(line)) }
}

// A call reaches the cluster that it names, and leaves nothing behind for the next one.
func TestSessionKeepsClustersApart(t *testing.T) {
	standard := &server{answers: []any{wire.GetClusterNameOut{ClusterName: "FIRST"}}}
	other := &server{}
	login(t, standard.start(t))
	call := newSession(t)
	for _, cluster := range []string{other.start(t), "", "first", "."} {
		if reply := call(`{"Cluster":"` + cluster + `","Args":["group","online","Shop"]}`); reply.Error != nil {
			t.Errorf("%q: %+v", cluster, reply.Error)
		}
	}
	if n, m := standard.count("ApiOnlineGroup"), other.count("ApiOnlineGroup"); n != 3 || m != 1 {
		t.Errorf("the default cluster got %d requests, and the other %d", n, m)
	}
}

func TestSessionReconnects(t *testing.T) {
	s := &server{}
	login(t, s.start(t))
	call := newSession(t)
	for i, want := range []int{1, 1, 2} {
		if i == 2 {
			s.cut()
		}
		if reply := call(`{"Read":{"Class":"group"}}`); reply.Error != nil || s.count("ApiOpenClusterEx") != want {
			t.Errorf("read %d: %+v after %d logons", i, reply.Error, s.count("ApiOpenClusterEx"))
		}
	}
}

func TestSessionRefusesLongCall(t *testing.T) {
	root := newApp().root()
	root.SetArgs([]string{"module", "serve"})
	root.SetIn(strings.NewReader(strings.Repeat(" ", maxModuleCall+1)))
	root.SetOut(io.Discard)
	if err := root.ExecuteContext(t.Context()); exit.Code(err) != exit.Usage {
		t.Errorf("got %v", err)
	}
}

func FuzzModuleCall(f *testing.F) {
	f.Add([]byte(`{"Cluster":"a","Read":{"Class":"group","Name":"b"},"Args":["c"],"Input":"d"}`))
	f.Add([]byte(`{"Unknown":1}`))
	f.Fuzz(func(t *testing.T, line []byte) {
		var call, again moduleCall
		if err := decodeRequest(bytes.NewReader(line), &call); err != nil {
			if exit.Code(err) != exit.Usage {
				t.Errorf("%q: %v", line, err)
			}
			return
		}
		encoded, _ := json.Marshal(call)
		if err := decodeRequest(bytes.NewReader(encoded), &again); err != nil || !reflect.DeepEqual(call, again) {
			t.Errorf("%q is %+v, and then %+v: %v", line, call, again, err)
		}
	})
}
