package scope

import (
	"context"
	"slices"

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
		if members, err = s.members(); err != nil || len(slices.DeleteFunc(members, asked)) == 0 {
			return err
		}
		err = until(ctx, func() (bool, error) {
			left, failed := s.members()
			return !slices.ContainsFunc(left, asked), failed
		})
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}

// member is a process of a scope.
type member struct {
	pid, group int
	contained  bool // it is in the scope's cgroup
}

func (s *Scope) members() (members []member, err error) {
	var contained, tagged []int
	if s.root.Cgroup != "" {
		contained, err = within(s.dir())
	}
	if err == nil && (s.root.Cgroup == "" || s.whole) {
		tagged, err = s.found()
	}
	for i, pid := range slices.Concat(contained, tagged) {
		group, _ := unix.Getpgid(pid) // -1 if it has exited, perhaps leaving a child that is not listed
		members = append(members, member{pid: pid, group: group, contained: i < len(contained)})
	}
	return members, err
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
