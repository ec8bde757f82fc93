package agent

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgconf"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/pgwal"
)

// start starts the server as a standby. Nothing runs in the scope.
func (s *supervisor) start(blind bool) error {
	if err := errors.Join(pgdata.CheckUnused(s.dir), checkPort(s.config.port), s.correctMode()); err != nil {
		return err
	}
	s.replication.told = nil
	s.reviewForStart()
	if err := s.configure(true); err != nil {
		return err
	}
	if err := s.dir.Write(standbyFile, ""); err != nil {
		return err
	}
	// No server has the directory or the port. PostgreSQL would believe a lock whose process ID is
	// in use again.
	lock := fmt.Sprintf(".s.PGSQL.%d.lock", s.config.port)
	if err := errors.Join(s.dir.Remove("postmaster.pid"), s.dir.Remove("recovery.signal"),
		pgdata.IgnoreMissing(os.Remove(filepath.Join(s.run.Sockets(), lock))), pgdata.IgnoreMissing(os.Remove(filepath.Join(systemSockets, lock)))); err != nil {
		return err
	}
	var extra []postgres.Setting
	if blind {
		extra = []postgres.Setting{{Name: "hot_standby", Value: "off"}}
	} else if s.failedStarts > 0 {
		extra = s.raisedLimits()
	}
	p, err := s.launch(s.programs.Path("postgres"), append([]string{"-D", s.dir.Path(), configFlag(s.run)}, pgconf.Arguments(append(s.fixedSettings(), extra...))...), "")
	if err != nil {
		return err
	}
	s.server, s.heard = &server{Process: p, id: pgdata.NewID(), raised: !blind && extra != nil, blind: blind}, time.Now()
	return nil
}

// correctMode gives the data directory a mode with which PostgreSQL starts.
func (s *supervisor) correctMode() error {
	root, err := s.dir.Open()
	if err != nil {
		return err
	}
	defer root.Close() //nolint:errcheck // a directory
	info, err := root.Stat(".")
	if err != nil {
		return err
	}
	mode := info.Mode()&^0o027 | 0o700
	if mode == info.Mode() {
		return nil
	}
	s.log("PostgreSQL refuses the mode %#o of %s, so it becomes %#o", info.Mode().Perm(), s.dir.Path(), mode.Perm())
	return root.Chmod(".", mode)
}

// raisedLimits returns the limits that the configuration has lower than the last primary had them.
// A standby that answers queries refuses to start with those.
func (s *supervisor) raisedLimits() (settings []postgres.Setting) {
	control, _ := pgwal.ReadControlFile(s.dir.Owner(), s.programs, s.dir.Path()) // the start reports the fault
	for _, limit := range control.PrimaryLimits() {
		own, err := s.dir.Owner().Query(s.programs.Path("postgres"), "-C", limit.Name, "-D", s.dir.Path(), configFlag(s.run))
		if err == nil && pgdata.ParseNumber(strings.TrimSpace(own)) < pgdata.ParseNumber(limit.Value) {
			settings = append(settings, limit)
		}
	}
	return settings
}

// ensureServer starts the server unless it runs. After a start has failed, it returns that failure
// for a while.
func (s *supervisor) ensureServer() error {
	if s.server != nil {
		return nil
	}
	if time.Now().Before(s.nextStart) {
		return s.lastEnd
	}
	return s.start(false)
}

// misconfigured reports whether the configuration keeps the server from starting. No copy cures that.
func (s *supervisor) misconfigured() bool {
	r := s.review.Load()
	if r == nil {
		return false
	}
	if r.ruleFault != "" {
		return true
	}
	_, err := s.dir.Owner().Query(s.programs.Path("postgres"), "-C", "port", "-D", s.dir.Path(), configFlag(s.run))
	return err != nil
}

// noteFailedStart is called for a server that has ended before it answered. lastEnd says why.
func (s *supervisor) noteFailedStart() {
	s.nextStart = time.Now().Add(min(time.Duration(s.failedStarts)*time.Second/2, maxStartPause))
	if s.failedStarts++; s.failedStarts > 1 || s.server.blind { // the first failure may only call for raised limits
		s.rollBack(s.lastEnd)
	}
}
