package scope

import "clusd/internal/host/hungdisk"

// This file has the one exception to an empty scope: killed processes that wait for a disk that was
// given up.

// onlyStuck reports whether the scope has only such processes.
func (s *Scope) onlyStuck() bool {
	switch {
	case s.root.Cgroup == "":
		return hungdisk.OnlyStuck(s.id, s.found)
	case s.whole:
		return hungdisk.OnlyStuck(s.id, func() ([]int, error) {
			inside, err := s.contained()
			if err != nil {
				return nil, err
			}
			tagged, err := s.found()
			return append(inside, tagged...), err
		})
	}
	return hungdisk.OnlyStuck(s.id, s.contained)
}

// untilStuck returns a step for until that is also done when list has only such processes.
func (s *Scope) untilStuck(step func() (bool, error), list func() ([]int, error)) func() (bool, error) {
	return func() (bool, error) {
		done, err := step()
		if done || err != nil || !hungdisk.OnlyStuck(s.id, list) {
			return done, err
		}
		s.keptKilled.Store(true)
		return true, nil
	}
}

// renewKilled removes the cgroup that stuck processes have kept, once they are gone; see Strike.
func (s *Scope) renewKilled() error {
	if !s.keptKilled.Load() {
		return nil
	}
	if empty, err := cgroupEmpty(s.dir()); err != nil || !empty {
		return err
	}
	s.keptKilled.Store(false)
	return s.Renew()
}
