package agent

import (
	"context"
	"fmt"
	"regexp"
	"slices"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/pgwal"
	"clusd/internal/workload/postgres/rule"
)

// holding says what is in the data directory.
type holding int

const (
	holdsNothing   holding = iota
	holdsMember            // a directory that this node has created, copied or rewound
	holdsAdoptable         // the database that the property Adopt names
	holdsRemains           // files of this database that no server may use, as after an interrupted rewind
)

// choosePrograms selects the programs that match the database and the property BinDirectory. No
// server runs.
func (s *supervisor) choosePrograms() (err error) {
	major := s.dir.Major()
	if s.record != nil {
		major = s.record.Major
	}
	if s.programs.Dir == "" || s.searched != s.config.bin || major != 0 && major != s.programs.Major {
		s.programs, err = pgdata.FindPrograms(s.dir.Owner(), s.config.bin, major)
		s.searched = s.config.bin
	}
	return err
}

// runsOtherPrograms reports whether the server runs programs that BinDirectory does not name.
func (s *supervisor) runsOtherPrograms() bool {
	return s.server != nil && s.searched != s.config.bin && !slices.Contains(pgdata.ProgramDirectories(s.config.bin), s.programs.Dir)
}

// identifyRunning is identify for an instance that may have a server. It kills a server whose
// directory was wiped or replaced.
func (s *supervisor) identifyRunning(ctx context.Context) (holding, error) {
	if s.server != nil {
		m, err := s.dir.Marker()
		if err == nil && m == s.self && s.dir.ReachesWAL() && (s.record == nil || s.record.System == m.System) {
			return holdsMember, nil
		}
		s.log("%s is not the directory in which the server started, or has lost its WAL, so the server is killed", s.dir.Path())
		if err = s.kill(ctx); err != nil {
			return holdsNothing, err
		}
	}
	if err := s.choosePrograms(); err != nil {
		return holdsNothing, err
	}
	held, err := s.identify()
	if held == holdsMember {
		s.applyWALDirectory()
	}
	return held, err
}

// identify sets self. It refuses a directory that holds anything but this database.
func (s *supervisor) identify() (holding, error) {
	s.self = pgdata.Marker{}
	if err := s.endInterruptedRewind(); err != nil {
		return holdsNothing, err
	}
	if err := s.installReplacement(); err != nil {
		return holdsNothing, err
	}
	names, err := s.dir.Names()
	if err != nil || len(names) == 0 {
		return holdsNothing, err
	}
	m, err := s.dir.Marker()
	if err != nil {
		return holdsNothing, err
	}
	if s.record != nil && m.Member != s.record.Primary && s.record.Supersedes(m.System, m.Epoch) {
		return holdsRemains, nil
	}
	control, unread := pgwal.ReadControlFile(s.dir.Owner(), s.programs, s.dir.Path())
	own := unread == nil && m.Node == s.config.node && memberID.MatchString(m.ID) && m.System == control.System()
	founding := s.record == nil || s.record.Term == 0 && s.record.Primary.Node == s.config.node
	switch {
	case own && s.record != nil && s.record.System == m.System && m.Member != s.record.Primary && ranAlone(s.dir, control):
		s.log("%s has run as a primary without the cluster, so it is kept aside", s.dir.Path())
		return holdsRemains, s.dir.Mark(pgdata.Marker{System: m.System})
	case own && (s.record == nil || s.record.System == m.System) && s.dir.LacksWAL(): // a member again if the WAL returns
		return holdsRemains, nil
	case own && (s.record == nil || s.record.System == m.System):
		s.self = m
		return holdsMember, nil
	case unread == nil && founding && s.config.adopts() && m.System != control.System():
		return holdsAdoptable, nil
	case s.record != nil && unread == nil && control.System() == s.record.System:
		return holdsRemains, nil
	case s.record != nil && !s.dir.Has("global/pg_control") && onlyOfPostgreSQL(names):
		return holdsRemains, nil
	case s.record != nil && unread != nil && m.System == s.record.System:
		return holdsRemains, nil
	case s.record == nil && unread == nil && m.System == control.System():
		return holdsRemains, nil
	case s.dir.Has("global/pg_control"):
		return holdsNothing, fmt.Errorf("%s holds another database: move it away, or set the property %s", s.dir.Path(), postgres.PropDataDirectory)
	}
	return holdsNothing, fmt.Errorf("%s is not empty: move it away, or set the property %s", s.dir.Path(), postgres.PropDataDirectory)
}

// ranAlone reports whether an administrator has started or promoted the server by hand. A primary
// that clusd has promoted still has standby.signal.
func ranAlone(d pgdata.Directory, control pgwal.ControlFile) bool {
	return !control.OfStandby() && !d.Has(standbyFile) && !d.Has("backup_label")
}

// discardStaged frees the room of a copy that has failed.
func (s *supervisor) discardStaged() {
	if err := s.dir.Beside(pgdata.StagedEnding).Discard(); err != nil {
		s.log("failed to remove an incomplete copy: %v", err)
	}
}

// A member's ID is the cluster_name of its server, and its name in synchronous_standby_names.
var memberID = regexp.MustCompile(`^clusd_[0-9a-f]{16}$`)

func newMember(node string) rule.Member {
	return rule.Member{Node: node, ID: "clusd_" + pgdata.NewID()}
}

var ownNames = regexp.MustCompile(`^(PG_VERSION|base|global|log|conf\.d|core|current_logfiles|promote|(pg_|pgsql_|postgresql\.|postmaster\.|clusd\.|backup_|standby\.).*)$`)

// onlyOfPostgreSQL reports whether the names are those of a data directory.
func onlyOfPostgreSQL(names []string) bool {
	return !slices.ContainsFunc(names, func(name string) bool { return !ownNames.MatchString(name) })
}
