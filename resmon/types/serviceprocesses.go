package types

import (
	"context"

	"github.com/coreos/go-systemd/v22/dbus"
)

// ProcessLister is an instance whose processes are not in the resource's scope.
type ProcessLister interface {
	// Processes returns the IDs of the processes that do the resource's work.
	Processes(ctx context.Context) ([]int, error)
}

var _ ProcessLister = (*wholeService)(nil)

// Processes returns those in the cgroups of the vital units.
func (s *wholeService) Processes(ctx context.Context) (pids []int, err error) {
	ctx, cancel := context.WithTimeout(ctx, checkTime)
	defer cancel()
	err = withSystemd(ctx, func(conn *dbus.Conn) error {
		l, failed := s.known(ctx, conn)
		if failed != nil {
			return failed
		}
		for _, u := range l.vital {
			p, unread := readUnit(ctx, conn, u.name)
			if unread != nil {
				return unread
			}
			pids = append(pids, unitCgroup(p["ControlGroup"]).processes()...)
		}
		return nil
	})
	return pids, err
}
