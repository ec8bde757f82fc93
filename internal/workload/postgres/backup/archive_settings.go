package backup

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgconf"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/pgwal"
)

// keepAllWAL is a wal_keep_size, in MiB, that no disk reaches.
const keepAllWAL = 1 << 30

// archivePlan is what the archivist wants of the server's configuration.
type archivePlan struct {
	parameters []postgres.Setting // from which it was made
	run        string             // of the server for which it holds, or "" for all
	settings   []postgres.Setting
}

// PlannedSettings returns the archivist's settings. The mode is always on, so that archiving can
// begin without a restart. Until the archivist has looked at a server, that keeps all WAL and
// archives none. run is the ID of the running server, or "".
func (s *Service) PlannedSettings(parameters []postgres.Setting, run string) []postgres.Setting {
	own := slices.DeleteFunc(slices.Clone(parameters), func(p postgres.Setting) bool { return !strings.HasPrefix(p.Name, "archive_") })
	if old := s.parameters.Swap(&own); old == nil || !slices.Equal(*old, own) {
		s.changes.Notify()
	}
	if standbysArchive(own) {
		return nil
	}
	settings := []postgres.Setting{{Name: "archive_mode", Value: "on"}, {Name: "archive_command"}}
	if p := s.plan.Load(); p != nil && slices.Equal(p.parameters, own) && (p.run == "" || p.run == run) {
		return append(settings, p.settings...)
	}
	return append(settings, keepWAL(keepAllWAL))
}

func keepWAL(mib uint64) postgres.Setting {
	return postgres.Setting{Name: "wal_keep_size", Value: fmt.Sprint(min(mib, keepAllWAL), "MB")}
}

// standbysArchive reports whether every server archives by itself, which leaves nothing to clusd.
func standbysArchive(parameters []postgres.Setting) bool {
	return slices.ContainsFunc(parameters, func(p postgres.Setting) bool {
		return p.Name == "archive_mode" && strings.EqualFold(p.Value, "always")
	})
}

// ownArchiving is what the administrator has configured, in Parameters or in the data directory.
type ownArchiving struct {
	source           string // changes with the configuration
	parameters       []postgres.Setting
	on               bool
	command, library string
	timeout          uint64 // in seconds
	keep             uint64 // wal_keep_size, in MiB
}

// refresh asks PostgreSQL for the settings if they may have changed.
func (o *ownArchiving) refresh(d pgdata.Directory, now *situation, parameters []postgres.Setting) (err error) {
	repository := now.config.Repository.Location
	next := ownArchiving{source: fmt.Sprint(parameters, repository), parameters: parameters}
	for _, pattern := range []string{"*.conf", "conf.d/*.conf"} {
		files, _ := filepath.Glob(filepath.Join(d.Path(), pattern)) // then only the parameters are watched
		for _, file := range files {
			if info, missing := os.Stat(file); missing == nil {
				next.source += info.ModTime().String()
			}
		}
	}
	if next.source == o.source {
		return nil
	}
	get := func(name string) (value string) {
		for _, p := range slices.Backward(parameters) {
			if p.Name == name && name == "archive_command" { // it may hold a password
				return p.Value
			}
		}
		named := slices.DeleteFunc(slices.Clone(parameters), func(p postgres.Setting) bool { return p.Name != name })
		if err == nil {
			args := []string{"-C", name, "-D", d.Path(), "-c", "log_min_messages=fatal"}
			value, err = d.Owner().Query(now.Programs.Path("postgres"), append(args, pgconf.Arguments(named)...)...)
		}
		return strings.TrimSpace(value)
	}
	if next.on = get("archive_mode") != "off"; next.on {
		if next.command = get("archive_command"); now.Programs.Major >= 15 {
			next.library = get("archive_library")
		}
	}
	if next.on || repository != "" {
		next.timeout, next.keep = pgdata.ParseNumber(get("archive_timeout")), pgdata.ParseNumber(get("wal_keep_size"))
	}
	if err == nil {
		*o = next
	}
	return err
}

// plan passes settings to the loop. w is nil if nothing is archived.
func (a *archivist) plan(now *situation, w *pgwal.Listing) {
	p := &archivePlan{parameters: a.own.parameters, run: now.Report.Run}
	add := func(name, value string) { p.settings = append(p.settings, postgres.Setting{Name: name, Value: value}) }
	if !a.own.on && now.Programs.Major >= 15 {
		add("archive_library", "")
	}
	if a.ledger.Place != "" && a.own.timeout == 0 {
		add("archive_timeout", "60s")
	}
	switch {
	case w == nil:
		p.run = ""
		add("archive_command", "true")
	case a.opened != p.run:
		if need := heldMiB(w, a.ledger.Archived); need > a.own.keep {
			p.settings = append(p.settings, keepWAL(need))
		}
	case a.own.library == "": // pgBackRest insists on finding its name in the command
		add("archive_command", "exec /bin/sh "+filepath.Join(a.work.Path(), scriptFile)+" %p %f # runs pgbackrest, or your own command")
	}
	if a.opened == now.Report.Run && now.RunsPrimary() { // its slots and marks keep the WAL that is needed
		if disks := a.s.dir.Disks(); len(disks) > 0 && disks[len(disks)-1].Released {
			p.settings = append(p.settings, keepWAL(2*disks[0].Unit>>20))
		}
	}
	if old := a.s.plan.Swap(p); old == nil || old.run != p.run || !slices.Equal(old.settings, p.settings) {
		a.s.instance.Wake()
	}
}

// heldMiB returns the wal_keep_size with which a standby keeps all after a bound. It leaves room for
// the WAL that arrives before the next look, and seldom changes.
func heldMiB(w *pgwal.Listing, bound string) uint64 {
	if bound == "" {
		return keepAllWAL
	}
	segments, first, last := uint64(4), w.First(bound), w.Index(w.Newest())
	for first+segments/2 < last {
		segments *= 2
	}
	return segments * w.Size >> 20
}
