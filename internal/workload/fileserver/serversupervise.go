package fileserver

import (
	"context"
	"fmt"
	"os"
	"slices"

	"clusd/internal/workload/tool"
	"clusd/resmon/types"
)

// This file starts smbd while a server is online: when its shares are there, and after an upgrade.

func (s *server) awaited() awaitedShares { return awaitedBy(configOf(s.resource.ID)) }

// wakeSupervisor makes supervise check for work. It does not wait.
func (s *server) wakeSupervisor() {
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// supervise runs from the end of Online until the server begins to stop.
func (s *server) supervise(online context.Context, wake <-chan struct{}) {
	for {
		select {
		case <-online.Done():
			return
		case <-wake:
		}
		if s.awaited().wait(online) != nil || s.turn.Acquire(online, 1) != nil {
			return
		}
		switch {
		case online.Err() != nil:
		case s.awaited().exists():
			s.open(online)
		case s.upgraded():
			s.followUpgrade(online)
		}
		s.turn.Release(1)
	}
}

// open starts smbd for a server that has waited for its shares. s.turn is held.
func (s *server) open(online context.Context) {
	s.restarting.Lock()
	defer s.restarting.Unlock()
	ctx, cancel := context.WithTimeout(online, requestTimeout)
	defer cancel()
	var err error
	if !s.runs("smbd") {
		err = s.startSmbd(ctx)
	}
	if err == nil {
		err = os.RemoveAll(string(s.awaited()))
	}
	if err != nil && online.Err() == nil {
		s.env.Failed(err.Error())
	}
}

// upgraded reports whether the program of a daemon was replaced after its start. Samba loads modules
// and starts helpers for new clients, and the new ones do not match an old daemon.
func (s *server) upgraded() bool {
	return slices.ContainsFunc(s.startedDaemons(), func(d *daemon) bool {
		installed, err := os.Stat(d.path)
		return err == nil && !os.SameFile(d.program, installed)
	})
}

// followUpgrade restarts the daemons once all of Samba's packages are in place, as a distribution
// does with its own server. Until then, the old daemons serve their clients. s.turn is held.
func (s *server) followUpgrade(online context.Context) {
	err := s.checkInstallation(online)
	switch {
	case online.Err() != nil:
	case err != nil:
		s.warn(upgradeNotice, types.Trouble{
			Kind: types.InDanger, Text: "Samba is partly upgraded, and may refuse new connections (" + err.Error() + ")",
			Advice: "finish the upgrade on " + s.resource.Node,
		})
	default:
		_ = s.restart(online) // it reports a failure itself
	}
}

// checkInstallation fails unless the programs of a restart run, and have the same version.
func (s *server) checkInstallation(ctx context.Context) error {
	ctx, cancel := tool.PollContext(ctx)
	defer cancel()
	want, err := tool.Run(ctx, s.env, "net", "--version")
	if err != nil {
		return err
	}
	for _, d := range s.startedDaemons() {
		var got string
		if got, err = tool.Run(ctx, s.env, d.name, "--version"); err != nil {
			return err
		}
		if got != want {
			return fmt.Errorf("%s has %q, and net has %q", d.name, got, want)
		}
	}
	return nil
}
