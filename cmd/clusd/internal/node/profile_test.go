package node

import (
	"bytes"
	"compress/gzip"
	"context"
	"io"
	"net/http"
	"os"
	"runtime"
	"runtime/pprof"
	"strings"
	"testing"
	"time"

	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/logging"
)

// serveControl opens a control socket without a database, which profiles do not need.
func serveControl(t *testing.T) (*config.Config, *controlServer) {
	t.Helper()
	c := &config.Config{Dir: t.TempDir()}
	s, err := startControl(c, nil, nil, logging.New(c))
	if err != nil {
		t.Fatal(err)
	}
	return c, s
}

func TestProfileKinds(t *testing.T) {
	c, s := serveControl(t)
	defer s.stop()
	if info, err := os.Stat(c.ControlFile()); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("control socket: %v, %v", info, err)
	}
	// The string table of a profile names its sample type and its functions.
	want := map[string]string{"cpu": "nanoseconds", "heap": "inuse_space", "allocs": "alloc_space", "goroutine": "TestProfileKinds"}
	for _, kind := range ProfileKinds {
		data, err := Profile(t.Context(), c, kind, 10*time.Millisecond)
		if err != nil {
			t.Fatalf("%s: %v", kind, err)
		}
		r, err := gzip.NewReader(bytes.NewReader(data))
		if err == nil {
			data, err = io.ReadAll(r)
		}
		if err != nil || want[kind] == "" || !bytes.Contains(data, []byte(want[kind])) {
			t.Errorf("%s profile lacks %q: %v", kind, want[kind], err)
		}
	}
}

// The node enforces the limits itself, whatever the client checks.
func TestProfileLimits(t *testing.T) {
	c, s := serveControl(t)
	defer s.stop()
	for req, want := range map[profileRequest]string{
		{"cpu", 0}:                      "duration 0s is not allowed",
		{"cpu", MaxProfileDuration + 1}: "up to 5m0s",
		{"mutex", time.Second}:          `unknown profile "mutex"`,
	} {
		if err := Call(t.Context(), c, http.MethodPost, "/profile", req, new(any)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: got %v, want %q", req, err, want)
		}
	}
}

// awaitRecording waits until a CPU profile is being recorded, or until none is.
func awaitRecording(t *testing.T, want bool) {
	t.Helper()
	stacks := make([]byte, 1<<20)
	for limit := time.Now().Add(time.Minute); time.Now().Before(limit); time.Sleep(5 * time.Millisecond) {
		if bytes.Contains(stacks[:runtime.Stack(stacks, true)], []byte("(*profiler).record")) == want {
			return
		}
	}
	t.Fatalf("recording is not %t", want)
}

// A CPU profile excludes others, and ends when its client disconnects or the socket is closed.
func TestProfileEndsEarly(t *testing.T) {
	c, s := serveControl(t)
	ended := make(chan error, 1)
	begin := func(ctx context.Context) {
		go func() { _, err := Profile(ctx, c, "cpu", MaxProfileDuration); ended <- err }()
		awaitRecording(t, true)
	}
	ctx, disconnect := context.WithCancel(t.Context())
	begin(ctx)
	if _, err := Profile(t.Context(), c, "heap", 0); err == nil || !strings.Contains(err.Error(), "another profile") {
		t.Errorf("second profile: %v", err)
	}
	disconnect()
	<-ended
	awaitRecording(t, false)

	begin(t.Context())
	s.stop()
	if err := pprof.StartCPUProfile(io.Discard); err != nil {
		t.Errorf("the profiler still runs after stop: %v", err)
	}
	pprof.StopCPUProfile()
	awaitRecording(t, false)
	if s.profiler.record(t.Context(), profileRequest{"cpu", time.Millisecond}, io.Discard) == nil {
		t.Error("a late request starts the profiler after stop")
	}
	if <-ended == nil {
		t.Error("an aborted profile is reported as complete")
	}
}
