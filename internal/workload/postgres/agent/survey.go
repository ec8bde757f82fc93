package agent

import (
	"fmt"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/resmon/types"
)

// Survey reports whether this node could run an instance of a new clone. It changes nothing.
func Survey(clone, node string, p types.Properties) (s postgres.Survey) {
	note := func(err error) bool {
		if err != nil {
			s.Faults = append(s.Faults, err.Error())
		}
		return err != nil
	}
	c, err := parseConfig(clone, node, p)
	if note(err) {
		return s
	}
	note(checkPort(c.port))
	owner, err := pgdata.FindAccount(c.user)
	if note(err) {
		return s
	}
	d, major := pgdata.NewDirectory(c.dir, owner), 0
	if c.adopts() {
		major = d.Major()
	}
	if c.storage.wal != "" {
		note(pgdata.CheckHome(pgdata.NewDirectory(c.storage.wal, owner)))
	}
	found, err := pgdata.FindPrograms(owner, c.bin, major)
	if s.Major = found.Major; note(err) || note(d.CheckMovable()) {
		return s
	}
	names, err := d.Names()
	m, unread := d.Marker()
	switch {
	case note(err) || len(names) == 0 && !c.adopts():
	case m.Node == c.node && m.ID != "":
		s.Managed = true
		note(pgdata.CheckUnused(d))
	case !c.adopts() && m.System == "":
		note(fmt.Errorf("%s is not empty: adopt it, move it away, or set the property %s", d.Path(), postgres.PropDataDirectory))
	case !c.adopts():
		s.Managed = true
	case note(unread):
	case major == 0:
		note(fmt.Errorf("there is no database to adopt in %s", d.Path()))
	case m.System != "":
		note(fmt.Errorf("%s is incomplete, or was a member on another node: adopt another directory, or delete its file %s", d.Path(), pgdata.MarkerFile))
	default:
		s.Faults = append(s.Faults, adoptionFaults(d, found)...)
		s.Unlogged = new(unloggedScan).databases(d) != nil
	}
	if c.adopts() && s.Faults == nil {
		rules, failed := d.Read("pg_hba.conf")
		note(pgdata.IgnoreMissing(failed)) // Debian keeps the file elsewhere
		s.WALDirectory = d.WALHome()
		s.Allow = allowedNetworks(rules)
	}
	return s
}
