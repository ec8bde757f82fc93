package probe

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"clusd/internal/api/health"
	"clusd/internal/host/condition"
	"clusd/internal/workload/tool"
)

const (
	// bootRecheck is the time between checks while there is a finding, so that a repair soon ends it.
	bootRecheck = 10 * time.Second
	// programTimeout limits a program that reads disks.
	programTimeout = 10 * time.Second
	// maxBootFindings limits the findings on mounts, and those on pools. A node reports few
	// conditions.
	maxBootFindings = 4
)

var bootTask = condition.Spec{
	Text: "the use of shared disks at boot is not checked", Advice: "look for a disk that hangs there, or repair the program",
	Times: 3, Within: 10 * time.Minute,
}

// BootWatch reports the storage of resources that this node would mount or activate when it boots,
// while another node uses it. Its findings are conditions of the node, and no obstacles to a start.
// It works apart from Readiness, which a dead disk must not delay.
type BootWatch struct {
	requests chan bootRequest // holds the latest one
	findings atomic.Pointer[[]health.Condition]

	// Only Run uses what follows.
	tags  tagReader
	lvm   program
	pools []health.Condition // from the last time that LVM answered
}

// bootRequest has the storage of the resources that this node may own.
type bootRequest struct {
	machine *machine
	storage []storageOf
}

// NewBootWatch returns a watch that checks whenever Readiness asks it to.
func NewBootWatch() *BootWatch {
	w := &BootWatch{requests: make(chan bootRequest, 1)}
	w.findings.Store(new([]health.Condition))
	return w
}

// ask has resources checked soon. It does not wait.
func (w *BootWatch) ask(m *machine, resources []*resource, node string) {
	request := bootRequest{machine: m}
	for _, r := range resources {
		if s, ok := r.storageOn(node); ok {
			request.storage = append(request.storage, s)
		}
	}
	select {
	case <-w.requests:
	default:
	}
	select {
	case w.requests <- request:
	default:
	}
}

// Run checks until ctx ends. It may hang on a dead file system.
func (w *BootWatch) Run(ctx context.Context, conditions *condition.Registry) {
	defer conditions.AddSource(func() []health.Condition { return *w.findings.Load() })()
	var request bootRequest
	var again <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case request = <-w.requests:
		case <-again:
		}
		task := conditions.Register(bootTask)
		err := w.check(ctx, request)
		if err == nil {
			task.Close() // the next request may be late, which the engine reports
		} else {
			task.Report(err)
		}
		again = nil
		if len(*w.findings.Load()) > 0 {
			again = time.After(bootRecheck)
		}
	}
}

func (w *BootWatch) check(ctx context.Context, r bootRequest) error {
	var mounts []health.Condition
	var errMounts error
	if len(r.storage) > 0 {
		mounts, errMounts = w.mountFindings(ctx, r.machine, r.storage)
	}
	pools, errPools := w.poolFindings(ctx, r.storage)
	if errPools == nil {
		w.pools = pools
	}
	w.findings.Store(new(slices.Concat(mounts[:min(len(mounts), maxBootFindings)], w.pools[:min(len(w.pools), maxBootFindings)])))
	return cmp.Or(errMounts, errPools)
}

// program runs commands that may hang in the kernel. It starts none while an earlier one hangs.
type program struct{ running atomic.Bool }

// run returns the standard output of a command, also if it fails.
func (p *program) run(ctx context.Context, name string, args ...string) (string, error) {
	path, err := tool.Find(name)
	if err != nil {
		return "", err
	}
	if !p.running.CompareAndSwap(false, true) {
		return "", fmt.Errorf("%s: an earlier run has not ended", name)
	}
	ctx, cancel := context.WithTimeout(ctx, programTimeout)
	defer cancel()
	var out, complaints bytes.Buffer
	command := exec.CommandContext(ctx, path, args...)
	command.Env = append(os.Environ(), "LC_ALL=C", "LVM_SUPPRESS_FD_WARNINGS=1")
	command.Stdout = &out
	command.Stderr = &complaints
	ended := make(chan error, 1)
	go func() {
		failed := command.Run()
		p.running.Store(false)
		ended <- failed
	}()
	select {
	case <-ctx.Done():
		return "", fmt.Errorf("%s does not answer: %w", name, ctx.Err())
	case err = <-ended:
	}
	if err != nil {
		text := strings.TrimSpace(complaints.String())
		err = fmt.Errorf("%s: %w: %s", name, err, shorten(strings.TrimSpace(text[strings.LastIndexByte(text, '\n')+1:])))
	}
	return out.String(), err
}
