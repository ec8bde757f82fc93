package recorder

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"clusd/clusdb/registry"
	"clusd/internal/api/recording"
	"clusd/internal/cluster/recordingstore"
	"clusd/internal/testkit/testnode"
	"clusd/internal/winproto/cim"
	"clusd/internal/winproto/wsman"
	"clusd/msrpc/auth"
)

var administrator = &auth.Identity{User: "admin", Domain: "CORP"}

// started returns a recorder that records for an hour.
func started(cfg Config) *Recorder {
	r := New(cfg)
	r.apply(recording.Setting{Started: time.Now(), Until: time.Now().Add(time.Hour)}, time.Now)
	return r
}

// recorded returns the recorder's file.
func recorded(t *testing.T, r *Recorder) string {
	t.Helper()
	data, err := r.read(&recording.PageRequest{Part: recording.Calls, Started: r.setting.Started})
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func logOn(r *Recorder, id *auth.Identity, times int) {
	for range times {
		r.TraceLogon(nil, id, auth.TypeNTLM)
	}
}

func wantStatus(t *testing.T, r *Recorder, state recording.State, calls int64) {
	t.Helper()
	if s := r.status(); s.State != state || s.Calls != calls {
		t.Errorf("status = %+v, want %s with %d calls", s, state, calls)
	}
}

func TestEndsByItself(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		r := started(Config{Dir: dir})
		time.Sleep(time.Hour - time.Second)
		logOn(r, administrator, 1)
		wantStatus(t, r, recording.On, 1)
		time.Sleep(time.Second)
		logOn(r, administrator, 1)
		wantStatus(t, r, recording.Off, 1)
	})
}

func TestSizeLimit(t *testing.T) {
	const limit = 16 << 10
	r := started(Config{Dir: t.TempDir(), MaxBytes: limit})
	logOn(r, nil, 1000)
	if s := r.status(); s.State != recording.On || s.Bytes > limit/anonymousShare || !strings.Contains(s.Problem, "without a logon") {
		t.Errorf("after calls without a logon: %+v", s)
	}
	logOn(r, administrator, 1000)
	text := recorded(t, r)
	if len(text) > limit || len(text) < limit-500 || r.Tracing() {
		t.Errorf("the file has %d bytes; tracing = %t", len(text), r.Tracing())
	}
	wantStatus(t, r, recording.Full, int64(strings.Count(text, "\n")))
}

func TestLargeCall(t *testing.T) {
	r := started(Config{Dir: t.TempDir()})
	r.add(newCall(recording.CIM, time.Now(), nil, administrator), object{"Query": "small"}, object{"Name": strings.Repeat("x", maxCallBytes)})
	if text := recorded(t, r); len(text) > 1000 || !strings.Contains(text, "small") || !strings.Contains(text, "the limit is") {
		t.Errorf("recorded %.1000s", text)
	}
}

func TestRestartContinuesAndNewRecordingReplaces(t *testing.T) {
	cfg := Config{Dir: t.TempDir()}
	first := started(cfg)
	logOn(first, administrator, 2)
	first.Close()
	path := first.path(first.setting.Started)
	if err := os.WriteFile(path, []byte(testnode.ReadFile(t, path)+`{"time":"half a li`), 0); err != nil {
		t.Fatal(err)
	}
	r := New(cfg)
	r.apply(first.setting, time.Now)
	logOn(r, administrator, 1)
	wantStatus(t, r, recording.On, 3)
	for line := range strings.Lines(recorded(t, r)) {
		if !json.Valid([]byte(line)) {
			t.Errorf("line %q", line)
		}
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 || info.Size() != r.status().Bytes {
		t.Errorf("file: %+v, %v", info, err)
	}

	r.apply(recording.Setting{Started: time.Now().Add(time.Second), Until: time.Now().Add(time.Hour)}, time.Now)
	wantStatus(t, r, recording.On, 0)
	if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the old file: %v", err)
	}
	if _, err := r.read(&recording.PageRequest{Part: recording.Calls, Started: first.setting.Started}); err == nil {
		t.Error("the new recording was read as the old one")
	}
}

func TestWriteFailureEndsRecording(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "state")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	r := started(Config{Dir: dir})
	if err := os.Remove(dir); err != nil {
		t.Fatal(err)
	}
	logOn(r, administrator, 1)
	r.flush()
	if s := r.status(); s.State != recording.Failed || !strings.Contains(s.Problem, dir) || r.Tracing() {
		t.Errorf("status = %+v", s)
	}
}

func TestFollowsDatabase(t *testing.T) {
	db := testnode.OpenDB(t)
	r := New(Config{Dir: t.TempDir()})
	defer r.Follow(db)()
	ask := r.Handler(db, func(context.Context, []byte) ([]byte, error) { return []byte("passed on"), nil })
	wantState := func(want recording.State) {
		t.Helper()
		answer, err := ask(t.Context(), []byte(`{"kind":"recording"}`))
		if err != nil || !bytes.Contains(answer, []byte(`"state":"`+want+`"`)) {
			t.Fatalf("answer = %s, %v; want %s", answer, err, want)
		}
	}
	wantState(recording.Off)
	if answer, _ := ask(t.Context(), []byte(`{"kind":"log"}`)); string(answer) != "passed on" {
		t.Errorf("another question got %s", answer)
	}

	began := time.Now()
	testnode.Update(t, db, func(tx *registry.Tx) error { return recordingstore.Start(tx, began, time.Hour) })
	testnode.Wait(t, func() error { // nobody asks, as for a node that was partitioned
		if !r.Tracing() {
			return errors.New("the recorder is off")
		}
		return nil
	})
	logOn(r, administrator, 1)

	testnode.Update(t, db, func(tx *registry.Tx) error {
		return recordingstore.Start(tx, began.Add(time.Minute), recording.MaxDuration)
	})
	wantState(recording.On)
	wantStatus(t, r, recording.On, 1)
	r.disk.Lock()
	if until := r.setting.Until; !until.Equal(began.Add(recording.MaxDuration)) {
		t.Errorf("a second start has set the end to %s after the first", until.Sub(began))
	}
	r.disk.Unlock()

	aheadOfThisNode := began.Add(10 * time.Minute)
	testnode.Update(t, db, func(tx *registry.Tx) error { return recordingstore.Stop(tx, aheadOfThisNode) })
	wantState(recording.Off)
}

func TestOffAllocatesNothing(t *testing.T) {
	r := New(Config{})
	message := new(wsman.Message)
	allocations := testing.AllocsPerRun(100, func() {
		r.TraceMessage(message)
		_, _ = r.Namespace("root/mscluster", administrator, nil, func() (cim.Namespace, error) { return nil, nil })
	})
	if allocations != 0 {
		t.Errorf("%v allocations", allocations)
	}
}

func BenchmarkOff(b *testing.B) {
	r := New(Config{})
	for b.Loop() {
		r.Tracing()
	}
}
