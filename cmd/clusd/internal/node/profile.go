package node

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"runtime"
	"runtime/pprof"
	"slices"
	"strings"
	"sync"
	"time"

	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
)

// MaxProfileDuration limits how long a CPU profile records.
const MaxProfileDuration = 5 * time.Minute

// ProfileKinds lists the profiles that a node provides. All but "cpu" are snapshots.
var ProfileKinds = []string{"cpu", "heap", "allocs", "goroutine"}

// profileRequest is the body of POST /profile.
type profileRequest struct {
	Kind     string
	Duration time.Duration // how long a CPU profile records
}

func (p profileRequest) validate() error {
	if !slices.Contains(ProfileKinds, p.Kind) {
		return fmt.Errorf("unknown profile %q; allowed: %s", p.Kind, strings.Join(ProfileKinds, ", "))
	}
	if p.Kind == "cpu" && (p.Duration <= 0 || p.Duration > MaxProfileDuration) {
		return fmt.Errorf("duration %s is not allowed; allowed: more than 0s, up to %s", p.Duration, MaxProfileDuration)
	}
	return nil
}

// Profile fetches a profile in pprof format from the running node. duration applies only to a CPU
// profile.
func Profile(ctx context.Context, c *config.Config, kind string, duration time.Duration) ([]byte, error) {
	req := profileRequest{Kind: kind}
	if kind == "cpu" {
		req.Duration = duration
	}
	if err := req.validate(); err != nil {
		return nil, exit.Errorf(exit.Usage, "%w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, req.Duration+requestTimeout)
	defer cancel()
	answer, err := send(ctx, c, http.MethodPost, "/profile", req)
	if err != nil {
		return nil, err
	}
	defer answer.Close()
	data, err := io.ReadAll(answer)
	if err != nil {
		return nil, fmt.Errorf("read the profile: %w", err)
	}
	return data, nil
}

// profiler serves POST /profile, one request at a time.
type profiler struct {
	busy sync.Mutex // held while a profile is recorded, and forever after close
}

func (p *profiler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var req profileRequest
	var data bytes.Buffer // so that a slow client does not keep the profiler busy
	// The server notices a disconnect only after the whole body has been read.
	body, err := io.ReadAll(io.LimitReader(r.Body, 1<<10))
	if err == nil {
		err = json.Unmarshal(body, &req)
	}
	if err == nil {
		err = p.record(r.Context(), req, &data)
	}
	if err != nil {
		reply(w, nil, err)
		return
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	_, _ = data.WriteTo(w) // the client may have disconnected
}

// record writes a profile to out. A CPU profile is aborted when ctx is done.
func (p *profiler) record(ctx context.Context, req profileRequest, out io.Writer) error {
	if err := req.validate(); err != nil {
		return err
	}
	if !p.busy.TryLock() {
		return errors.New("another profile is being recorded")
	}
	defer p.busy.Unlock()
	if req.Kind != "cpu" {
		if req.Kind != "goroutine" {
			runtime.GC() // memory profiles are as old as the last collection
		}
		return pprof.Lookup(req.Kind).WriteTo(out, 0)
	}
	if err := pprof.StartCPUProfile(out); err != nil {
		return fmt.Errorf("start the CPU profile: %w", err)
	}
	defer pprof.StopCPUProfile()
	select {
	case <-time.After(req.Duration):
		return nil
	case <-ctx.Done():
		return errors.New("the profile was aborted because the node is stopping or reloading")
	}
}

// close waits for the current profile to end and refuses further ones. A reload depends on this:
// the timer of a CPU profile survives execve, and its SIGPROF would kill the new binary.
func (p *profiler) close() { p.busy.Lock() }
