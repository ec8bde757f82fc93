package fileserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"time"

	"clusd/internal/api/fileserver"
	"clusd/internal/host/grace"
	"clusd/internal/host/samba"
	"clusd/internal/workload/tool"
	"clusd/resmon/types"
)

// disconnectTimeout is how long Samba's processes get to close a share before they are killed.
const disconnectTimeout = 5 * time.Second

// repairTimeout is how long an orderly stop waits for Samba's programs to run again, before it ends
// an smbd that has other shares to serve. An upgrade usually breaks them for a few seconds.
const (
	repairTimeout = 30 * time.Second
	repairPoll    = time.Second
)

// marker exists from before the share is defined until its clients are disconnected. They can write
// even after the server has ceased to list the share. It holds the path of the server's database.
func (s *share) marker() string {
	return filepath.Join(tool.MarkerDir, s.resource.ID+".clients")
}

func (s *share) writeMarker(ctx context.Context) error {
	database, err := s.database(ctx)
	return errors.Join(err, os.MkdirAll(tool.MarkerDir, 0o755), os.WriteFile(s.marker(), []byte(database), 0o600))
}

// smbds returns the processes of the share's server.
func (s *share) smbds(ctx context.Context) ([]samba.Process, error) {
	marked, _ := os.ReadFile(s.marker()) // it is empty or missing if /run was full
	if len(marked) > 0 {
		return samba.Processes(string(marked)), nil
	}
	database, err := s.database(ctx)
	if err != nil {
		return nil, fmt.Errorf("find the processes of Samba: %w", err)
	}
	return samba.Processes(database), nil
}

func (s *share) Offline(ctx context.Context) error {
	if string(s.env.Input()) == fileserver.ServerStops {
		s.closeServer(ctx)
		return s.stop(ctx, 0)
	}
	return s.stop(ctx, grace.Period(ctx, repairTimeout))
}

func (s *share) Terminate(ctx context.Context) error { return s.stop(ctx, 0) }

// stop removes the share and disconnects its clients. If Samba's programs cannot remove it within
// the timeout, it ends smbd instead.
func (s *share) stop(ctx context.Context, timeout time.Duration) error {
	if err := s.env.Scope().Kill(ctx); err != nil {
		return err
	}
	if active, err := s.Active(ctx); !active {
		return err
	}
	if !tool.Exists(s.marker()) { // the share is from before a boot, or from an earlier release
		_ = s.writeMarker(ctx) // a full /run must not prevent the stop
	}
	err := s.remove(ctx)
	for begun := time.Now(); err != nil && time.Since(begun) < timeout; err = s.remove(ctx) {
		s.env.Status("waiting for Samba's programs: "+err.Error(), 0)
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(repairPoll):
		}
	}
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case err != nil:
		err = s.endServer(ctx, err)
	default:
		err = s.disconnect(ctx)
		_ = s.updateGuests(ctx) // guests cannot use the other shares, so this must not prevent the stop
	}
	if err != nil {
		return err
	}
	return os.RemoveAll(s.marker())
}

// remove takes the share and its permissions out of the server's registry, if it is there.
func (s *share) remove(ctx context.Context) error {
	there, err := s.present(ctx)
	if err != nil || !there {
		return err
	}
	s.publishPermissions(ctx, true)
	_, err = s.net(ctx, "delshare", s.name())
	return err
}

// disconnect returns once no process of Samba can serve another request for a removed share. It
// does not wait for a killed process: one that hangs on a dead disk is left to the disk's own stop.
func (s *share) disconnect(ctx context.Context) error {
	if !tool.Exists(s.config()) {
		return nil // there is no server
	}
	processes, unknown := s.smbds(ctx)
	// Programs of another version than smbd may not reach it, and may list none of its clients.
	outdated := slices.ContainsFunc(processes, func(p samba.Process) bool { return p.Outdated })
	if !outdated && s.closeShare(ctx) == nil {
		return nil
	}
	if err := cmp.Or(context.Cause(ctx), unknown); err != nil {
		return fmt.Errorf("disconnect the clients of %s: %w", s.name(), err)
	}
	return s.disconnectAll(ctx)
}

// closeShare has Samba's programs disconnect the clients of this share alone. It fails if no smbd
// runs.
func (s *share) closeShare(ctx context.Context) error {
	// The process of a connected client remembers the share until it reloads while not using it.
	for _, message := range [][]string{{"close-share", s.name()}, {"reload-config"}} {
		if _, err := tool.Run(ctx, s.env, "smbcontrol", append([]string{"-s", s.config(), "smbd"}, message...)...); err != nil {
			return err
		}
	}
	limit := grace.Period(ctx, disconnectTimeout)
	for begun := time.Now(); ; time.Sleep(types.Pause(time.Since(begun))) {
		table, err := tool.Run(ctx, s.env, "smbstatus", "-s", s.config(), "--shares")
		if err != nil {
			return err
		}
		if pids := connectedTo(s.name(), table); len(pids) == 0 || time.Since(begun) > limit {
			grace.Kill(pids)
			return nil
		}
	}
}

// connectedTo returns the PIDs that "smbstatus --shares" lists for a share. Names may contain spaces
// and digits, so it matches the columns up to the time.
func connectedTo(share, table string) (pids []int) {
	row := regexp.MustCompile(`(?im)^` + regexp.QuoteMeta(share) + ` +(\d+) +\S+ +\w{3} \w{3} +\d+ \d+:`)
	for _, match := range row.FindAllStringSubmatch(table, -1) {
		if pid, err := strconv.Atoi(match[1]); err == nil && pid > 1 {
			pids = append(pids, pid)
		}
	}
	return pids
}

// Active takes a share for stopped if net does not run, unless it was started on this node.
func (s *share) Active(ctx context.Context) (bool, error) {
	if tool.Exists(s.marker()) {
		return true, nil
	}
	there, _ := s.present(ctx)
	return there, context.Cause(ctx)
}
