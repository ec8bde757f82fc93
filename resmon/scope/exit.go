package scope

import (
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/host/grace"
)

var _ grace.Asker = (*Scope)(nil)

// AskToExit sends SIGTERM to the processes of the scope. Unlike Signal, it spares the commands that a
// signal handler runs, because they may be saving the program's data.
//
// It addresses process groups. The kernel passes such a signal to a child that is just being forked,
// but not to a later one. A group that appears at the same moment may be a starting daemon or a
// handler's command. AskToExit then waits until the others have exited, and asks whatever is left.
func (s *Scope) AskToExit(ctx context.Context) error {
	for ctx.Err() == nil {
		members, err := s.members()
		if err != nil {
			return err
		}
		asked := terminate(members)
		if missed, failed := s.missed(ctx, asked); failed != nil || !missed {
			return failed
		}
		if err = until(ctx, func() (bool, error) { return s.allExited(asked) }); err != nil {
			return err
		}
	}
	return ctx.Err()
}

var _ grace.StopAsker = (*Scope)(nil)

// BeforeStopCommand returns the AskToExit for the time after a stop command. That command may have
// made the program save its data, so processes that are newer than this call are spared until the
// older ones have exited.
func (s *Scope) BeforeStopCommand() func(context.Context) error {
	before, unknown := s.members()
	isOld := func(m member) bool {
		return slices.ContainsFunc(before, func(old member) bool { return old.pid == m.pid })
	}
	return func(ctx context.Context) error {
		members, err := s.members()
		if err = errors.Join(unknown, err); err != nil {
			return err
		}
		for _, m := range members {
			if isOld(m) { // not through its group, which has the newer ones too
				_ = unix.Kill(m.pid, unix.SIGTERM) // it may have exited
				_ = unix.Kill(m.pid, unix.SIGCONT)
			}
		}
		if err = until(ctx, func() (bool, error) { return s.allExited(isOld) }); err != nil {
			return err
		}
		return s.AskToExit(ctx)
	}
}

// quickExit is how long AskToExit postpones its second scan. If the cgroup is empty by then, that scan
// also proves the stop.
const quickExit = 50 * time.Millisecond

// missed reports whether the scope has a process that was not asked.
func (s *Scope) missed(ctx context.Context, asked func(member) bool) (bool, error) {
	if !s.whole {
		members, err := s.members()
		return len(slices.DeleteFunc(members, asked)) > 0, err
	}
	contained, err := s.contained()
	if err != nil || len(slices.DeleteFunc(withGroups(contained, true), asked)) > 0 {
		return true, err
	}
	brief, cancel := context.WithTimeout(ctx, quickExit)
	defer cancel()
	_ = until(brief, func() (bool, error) { return cgroupEmpty(s.dir()) }) // found reports any error
	tagged, err := s.found()
	if err != nil {
		return false, err
	}
	// What has appeared in the cgroup since the signal is a handler's command.
	contained, err = s.contained()
	outside := slices.DeleteFunc(tagged, func(pid int) bool { return slices.Contains(contained, pid) })
	return len(slices.DeleteFunc(withGroups(outside, false), asked)) > 0, err
}

// allExited reports whether no process is left that was asked. It scans only if the cgroup has none.
func (s *Scope) allExited(asked func(member) bool) (bool, error) {
	contained, err := s.contained()
	if err != nil || slices.ContainsFunc(withGroups(contained, true), asked) {
		return false, err
	}
	left, err := s.members()
	return !slices.ContainsFunc(left, asked), err
}

// member is a process of a scope.
type member struct {
	pid       int
	group     int  // -1 if it has exited, perhaps leaving a child that is not listed
	contained bool // it is in the scope's cgroup
}

func (s *Scope) members() ([]member, error) {
	var tagged []int
	contained, err := s.contained()
	if err == nil && (s.root.Cgroup == "" || s.whole) {
		tagged, err = s.found()
	}
	return append(withGroups(contained, true), withGroups(tagged, false)...), err
}

func withGroups(pids []int, contained bool) (members []member) {
	for _, pid := range pids {
		group, _ := unix.Getpgid(pid)
		members = append(members, member{pid: pid, group: group, contained: contained})
	}
	return members
}

// terminate sends one SIGTERM to each member, through its process group if that belongs to the scope.
// The result reports whether a process or its group was addressed.
//
// Each program starts in its own session, so the groups in a cgroup belong to the scope. But a foreign
// daemon may have started a tagged process. Its group belongs to the scope only if the leader does.
func terminate(members []member) func(member) bool {
	own := map[int]bool{}
	for _, m := range members {
		if m.group > 1 && (m.contained || m.group == m.pid) { // kill(2) gives 0 and -1 other meanings
			own[m.group] = true
		}
	}
	delete(own, unix.Getpgrp())
	sent := map[int]bool{}
	for _, m := range members {
		target := m.pid
		if own[m.group] {
			target = -m.group
		}
		if !sent[target] {
			sent[target] = true
			_ = unix.Kill(target, unix.SIGTERM) // it may have exited
			_ = unix.Kill(target, unix.SIGCONT)
		}
	}
	return func(m member) bool { return sent[m.pid] || own[m.group] }
}
