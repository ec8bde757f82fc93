package fileserver

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"clusd/internal/host/grace"
	"clusd/internal/workload/tool"
)

// This file stops a share while Samba's programs are missing, broken or of another version.

// staleRegistry returns the file that says that a server's registry still has a share that has
// stopped. It ends with the server's directory, as the registry does.
func staleRegistry(config string) string { return filepath.Join(filepath.Dir(config), "stale") }

// checkRegistry fails if a new smbd would serve a share that has stopped.
func checkRegistry(config string) error {
	if tool.Exists(staleRegistry(config)) {
		return errors.New("smbd was ended to stop a share, because Samba's programs could not remove it")
	}
	return nil
}

// endServer stops a share that stays in the registry, by killing all processes of its smbd. A File
// Server that is not stopping then fails. why is the error of the removal.
func (s *share) endServer(ctx context.Context, why error) error {
	if config := s.config(); config != ownConfig {
		err := os.WriteFile(staleRegistry(config), nil, 0o600) // an empty file needs no free space
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%w; keep smbd from starting again: %w", why, err)
		}
	}
	// A killed process serves no further request, but it may have forked before it was killed.
	killed := map[int]bool{}
	for {
		processes, err := s.smbds(ctx)
		if err != nil {
			return fmt.Errorf("%w; %w", why, err)
		}
		before := len(killed)
		for _, p := range processes {
			killed[p.PID] = true
			grace.Kill([]int{p.PID})
		}
		if len(killed) == before {
			break
		}
	}
	s.keepPermissions(ctx)
	if len(killed) > 0 {
		s.env.Status("smbd was ended, because the share could not be removed: "+why.Error(), 0)
	}
	return nil
}

// disconnectAll makes smbd forget a removed share, and kills the processes of all its clients.
// Those of other shares connect again.
func (s *share) disconnectAll(ctx context.Context) error {
	processes, err := s.smbds(ctx)
	for _, p := range processes {
		if p.Listener {
			_ = unix.Kill(p.PID, unix.SIGHUP) // it may have ended
		}
	}
	if err != nil {
		return err
	}
	processes, err = s.smbds(ctx) // now with the clients that it accepted before the signal
	for _, p := range processes {
		if !p.Listener {
			grace.Kill([]int{p.PID})
		}
	}
	return err
}
