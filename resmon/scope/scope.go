// Package scope groups the processes of a resource, so that all of them can be found, killed and
// proved gone, however they fork. With the unified hierarchy (cgroup v2), a scope is a cgroup.
// Without it, a scope consists of the processes that carry its tag (the environment variable
// CLUSD_SCOPE), their descendants, and the members of their sessions.
//
// The root and the ID are enough to find a scope again, so one process can kill what another one
// started before it died.
package scope

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/host/cgroups"
	"clusd/resmon/types"
)

// Root identifies all scopes of one node. It can be passed to other processes.
type Root struct {
	Cgroup string // directory of the scopes' parent cgroup, or ""
	Mark   string // prefix of the process tags; unique to the node on its machine
}

// Scope holds one resource's processes. Its methods may be called from any goroutine and process.
type Scope struct {
	root     Root
	id       string
	launcher *Launcher // nil in a process that starts nothing
	whole    bool      // see Whole
	strays   strays
	proof    proof

	keptKilled atomic.Bool // stuck processes have kept the cgroup after a Kill
}

var _ types.Scope = (*Scope)(nil)

var validID = regexp.MustCompile(`^[0-9A-Za-z][0-9A-Za-z-]{0,63}$`)

// Scope returns the scope of a resource. launcher may be nil if nothing will be started. An error
// means that id is invalid, so the resource cannot be running anywhere. That can happen because
// clients may create registry keys with any name.
func (r Root) Scope(id string, launcher *Launcher) (*Scope, error) {
	if !validID.MatchString(id) {
		return nil, &types.Failure{Retry: types.RetryNowhere, Err: fmt.Errorf("%q is not a valid resource ID", id)}
	}
	return &Scope{root: r, id: id, launcher: launcher}, nil
}

// Whole makes the scope also cover processes that have left its cgroup: su and sudo open a session,
// which systemd moves to another cgroup. This needs a scan of the processes that are in no
// resource's cgroup, so use it only for resources that have no other proof of being stopped. The
// scope must have a launcher.
func (s *Scope) Whole() *Scope {
	s.whole = s.root.Cgroup != ""
	return s
}

// mark returns the environment variable that tags the scope's processes.
func (s *Scope) mark() string { return markName + "=" + s.root.Mark + "/" + s.id }

const markName = "CLUSD_SCOPE"

// found returns the tagged processes and their descendants, also outside the scope's cgroup. It
// includes previously found processes until they exit.
func (s *Scope) found() ([]int, error) {
	if !s.whole {
		return s.search()
	}
	// A scan proves nothing about a process that leaves the cgroup meanwhile.
	if empty, err := cgroupEmpty(s.dir()); err != nil || !empty {
		return s.search()
	}
	return s.proof.search(s.search)
}

// search is found without a proof.
func (s *Scope) search() ([]int, error) {
	take := s.candidates
	if s.launcher == nil {
		take = scan
	}
	all, err := take()
	if err != nil {
		return nil, err
	}
	return s.strays.among(all, s.mark()), nil
}

// Empty reports whether the scope has no processes. Zombies do not count, nor do killed processes
// that wait for a disk that was given up.
func (s *Scope) Empty() (bool, error) {
	empty, err := s.hasNoProcess()
	return empty || err == nil && s.onlyStuck(), err
}

func (s *Scope) hasNoProcess() (bool, error) {
	if s.root.Cgroup != "" {
		empty, err := emptyUnless(cgroups.PopulatedAfterExits(s.dir(), s.contained))
		if err != nil || !empty || !s.whole {
			return empty, err
		}
	}
	pids, err := s.found()
	return len(pids) == 0, err
}

// Signal sends signals to every process in the scope, including those that are just being forked.
func (s *Scope) Signal(sigs ...unix.Signal) error {
	signalled := map[int]bool{}
	for round := range stopRounds {
		var more []int
		pids, err := s.contained()
		if err == nil && (s.root.Cgroup == "" || s.whole && round == 0) {
			more, err = s.found()
		}
		if err != nil {
			return err
		}
		known := len(signalled)
		for _, pid := range append(pids, more...) {
			if signalled[pid] {
				continue
			}
			signalled[pid] = true
			for _, sig := range sigs {
				_ = unix.Kill(pid, sig) // it may have exited
			}
		}
		if len(signalled) == known {
			break
		}
	}
	return nil
}

// Kill kills every process in the scope and waits until none is left. It fails if ctx ends first: a
// process that is blocked on an unresponsive device cannot be killed. It does not wait for processes
// that Empty does not count.
func (s *Scope) Kill(ctx context.Context) error {
	if s.root.Cgroup == "" {
		return until(ctx, s.untilStuck(noneLeft(s.found), s.found))
	}
	if err := until(ctx, s.untilStuck(cgroupKilled(s.dir()), s.contained)); err != nil || !s.whole {
		return err
	}
	return until(ctx, s.untilStuck(func() (bool, error) { return killFound(s.found) }, s.found))
}

// Strike kills the scope's processes without waiting for the result. Do not start anything in the
// scope until Kill, Renew or RemoveAll has removed its cgroup: Linux (6.18, for one) kills every
// process that starts in a cgroup that was killed before.
func (s *Scope) Strike() {
	if s.root.Cgroup != "" {
		_ = os.WriteFile(filepath.Join(s.dir(), "cgroup.kill"), []byte("1"), 0) // Kill reports any error
	}
}

// Renew removes the cgroup if it is empty, because it may have been killed; see Strike.
func (s *Scope) Renew() error {
	if s.root.Cgroup == "" {
		return nil
	}
	if empty, err := cgroupEmpty(s.dir()); err != nil || !empty {
		return err
	}
	return ignoreBusy(removeTree(s.dir()))
}

// Strike is Scope.Strike for all scopes of the root.
func (r Root) Strike() {
	if r.Cgroup == "" {
		_, _ = killFound(r.found) // Kill reports any error
		return
	}
	_ = os.WriteFile(filepath.Join(r.Cgroup, "cgroup.kill"), []byte("1"), 0) // likewise
}

func (r Root) mark() string { return markName + "=" + r.Mark + "/" }

func (r Root) found() ([]int, error) { return marked(r.mark()) }

// KillAll kills the processes of all scopes of the root, as Kill does.
func (r Root) KillAll(ctx context.Context) error {
	if r.Cgroup == "" {
		return until(ctx, noneLeft(r.found))
	}
	return killCgroup(ctx, r.Cgroup)
}

// KillMarked kills the processes that carry the tags of the given scopes, and their descendants, in
// any cgroup. A process that was found is tracked until it exits, across calls. A scan may hang. If
// ctx ends during a scan, its result is discarded, because the resources may have been restarted
// since.
func KillMarked(ctx context.Context, scopes ...*Scope) error {
	return until(ctx, func() (bool, error) {
		return killFound(func() (pids []int, err error) {
			all, err := scan()
			if err = errors.Join(err, ctx.Err()); err != nil {
				return nil, err
			}
			for _, s := range scopes {
				pids = append(pids, s.strays.among(all, s.mark())...)
			}
			return pids, nil
		})
	})
}

// FoundNone reports whether a process scan has run and the latest one found no process of the
// scope.
func (s *Scope) FoundNone() bool {
	s.strays.mu.Lock()
	defer s.strays.mu.Unlock()
	return s.strays.began != nil && len(s.strays.began) == 0
}

// AwaitDying waits for all processes on the machine that are currently exiting. They may include
// resource processes that were killed before any scan found them, and whose tags are no longer
// readable.
func AwaitDying(ctx context.Context) error {
	first, err := dying()
	if err != nil {
		return err
	}
	return until(ctx, func() (bool, error) {
		now, err := dying()
		return !slices.ContainsFunc(now, func(p proc) bool {
			return slices.ContainsFunc(first, func(f proc) bool { return f.pid == p.pid && f.began == p.began })
		}), err
	})
}

// KillRest is like KillAll, but skips the scopes of the given resources. Those still count as
// running, because one of their processes survives being killed.
func (r Root) KillRest(ctx context.Context, running ...string) error {
	if r.Cgroup == "" {
		return until(ctx, noneLeft(func() ([]int, error) {
			all, err := scan()
			return family(all, func(p proc) bool { return p.in(r.mark()) && !r.of(p, running) }), err
		}))
	}
	groups, err := os.ReadDir(r.Cgroup)
	if cgroups.Gone(err) {
		return nil
	}
	for _, d := range groups {
		if d.IsDir() && !slices.Contains(running, d.Name()) {
			err = errors.Join(err, killCgroup(ctx, filepath.Join(r.Cgroup, d.Name())))
		}
	}
	return err
}

// of reports whether a process carries the tag of one of the given resources.
func (r Root) of(p proc, ids []string) bool {
	return slices.ContainsFunc(ids, func(id string) bool { return p.in(r.mark() + id) })
}

// KillOrphans kills descendants of this process that have left the root's cgroup, tagged or not.
// This process must be the subreaper of everything started in the scopes. Its only other children
// may be those that hosts returns, and nothing may be started during the call. It returns the
// killed processes that still exist when ctx ends.
//
// A process with the tag of a resource that is not in ids is spared. That resource was stopped
// earlier, and its leftovers may serve the whole machine, like the DNS server that podman starts
// with its first container.
func (r Root) KillOrphans(ctx context.Context, hosts func() []int, ids ...string) (left []int, err error) {
	if r.Cgroup == "" {
		return nil, nil
	}
	complete := false // the last scan found no new process
	err = until(ctx, func() (bool, error) {
		left = nil
		return killFound(func() ([]int, error) {
			found, failed := r.orphans(hosts, ids)
			complete = !slices.ContainsFunc(found, func(pid int) bool { return !slices.Contains(left, pid) })
			left = found
			return found, failed
		})
	})
	if complete && errors.Is(err, errLeft) {
		err = nil
	}
	return left, err
}

func (r Root) orphans(hosts func() []int, ids []string) ([]int, error) {
	all, err := processes()
	known := hosts() // after the scan, which may have seen a newly started host
	pids := family(all, func(p proc) bool { return p.parent == os.Getpid() })
	pids = slices.DeleteFunc(pids, func(pid int) bool { return slices.Contains(known, pid) || !r.left(pid) })
	var tags tagReader
	spared := family(all, func(p proc) bool {
		if !slices.Contains(pids, p.pid) {
			return false
		}
		p, _, _ = tags.process(p.pid) // a process that cannot be read is not spared
		return p.in(r.mark()) && !r.of(p, ids)
	})
	return slices.DeleteFunc(pids, func(pid int) bool { return slices.Contains(spared, pid) }), err
}

var errLeft = errors.New("some processes did not exit when killed")

// until repeats step until it returns true or ctx ends.
func until(ctx context.Context, step func() (bool, error)) error {
	for began := time.Now(); ; {
		done, err := step()
		if err != nil || done {
			return err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w (%w)", errLeft, ctx.Err())
		case <-time.After(types.Pause(time.Since(began))):
		}
	}
}
