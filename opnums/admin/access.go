package admin

import (
	"errors"
	"slices"

	"clusd/clusdb"
	"clusd/clusdb/sd"
	"clusd/opnums/win32"
)

// Level is what a caller may do; a higher one includes the lower ones ([MS-CMRP] 3.1.4).
type Level uint8

const (
	LevelNone Level = iota
	LevelRead
	LevelBackup // "Read with Backup Privilege"
	LevelAll
)

// Admit checks a whole request in advance. The node must be at least in the given state. Each of
// the granted levels, which belong to the handles in the request, must include need. If there are
// none, the cluster's security descriptor must grant need to the caller.
//
// After Admit has succeeded, the session does not repeat the check for operations that need no
// more. Calling Admit is optional: without it every operation does its own check.
func (s *Session) Admit(state clusdb.State, need Level, granted ...Level) error {
	if err := s.authorize(state, need, granted); err != nil {
		return err
	}
	s.admittedState, s.admittedLevel = max(s.admittedState, state), max(s.admittedLevel, need)
	return nil
}

// authorize is the access check behind Admit and every operation.
func (s *Session) authorize(state clusdb.State, need Level, granted []Level) error {
	if err := s.checkState(state); err != nil {
		return err
	}
	switch {
	case need == LevelNone:
	case len(granted) == 0:
		return s.checkDescriptor(need)
	case slices.Min(granted) < need:
		return win32.ErrAccessDenied
	}
	return nil
}

// require checks an operation on some objects, unless Admit has already covered it.
func (s *Session) require(state clusdb.State, need Level, objects ...Object) error {
	if state <= s.admittedState && need <= s.admittedLevel {
		return nil
	}
	var granted []Level
	for _, o := range objects {
		granted = append(granted, o.Level)
	}
	return s.authorize(state, need, granted)
}

// requireRead checks an operation that only reads.
func (s *Session) requireRead(objects ...Object) error {
	return s.require(clusdb.StateReadOnly, LevelRead, objects...)
}

// requireAll checks an operation that changes the cluster.
func (s *Session) requireAll(objects ...Object) error {
	return s.require(clusdb.StateReadWrite, LevelAll, objects...)
}

// Grant evaluates a requested access mask against the cluster's security descriptor and returns
// the level to open an object with ([MS-CMRP] 3.1.4.2.116). Like Admit, it covers the rest of the
// session.
func (s *Session) Grant(want sd.Mask) (Level, error) {
	const generic = sd.GenericWrite | sd.GenericExecute | sd.GenericAll // each means Read and Change
	if want&sd.ClusterChange != 0 && want&(sd.ClusterRead|sd.GenericRead|generic) == 0 {
		return LevelNone, win32.ErrInvalidParameter
	}
	d, err := s.descriptor()
	if err != nil {
		return LevelNone, err
	}
	token, err := s.client.Token()
	if err != nil {
		return LevelNone, err
	}
	best := LevelOf(d, token)
	if best == LevelNone || best < LevelAll && want&(sd.ClusterChange|generic) != 0 {
		return LevelNone, win32.ErrAccessDenied
	}
	// Only the descriptor can grant the remaining rights.
	if more := want &^ (sd.ClusterAll | sd.GenericRead | generic | sd.MaximumAllowed); more != 0 {
		if _, err := sd.AccessCheck(d, token, more, sd.ClusterMapping()); err != nil {
			return LevelNone, err
		}
	}
	granted := LevelRead
	switch {
	case best == LevelAll && want&(sd.ClusterChange|generic|sd.MaximumAllowed) != 0:
		granted = LevelAll
	case token.Privileges&sd.BackupPrivilege != 0:
		granted = LevelBackup
	}
	s.admittedLevel = max(s.admittedLevel, granted)
	return granted, nil
}

// checkState checks the state of this node ([MS-CMRP] 3.1.4.2). A database that has stopped does not start
// again: the node is leaving.
func (c *Cluster) checkState(need clusdb.State) error {
	switch state := c.db.State(); {
	case need == clusdb.StateNone || state >= need:
		return nil
	case state == clusdb.StateNone:
		return win32.ErrClusterNodeShuttingDown
	}
	return win32.ErrSharingPaused
}

// checkDescriptor checks the caller itself, whatever handles the call has.
func (s *Session) checkDescriptor(need Level) error {
	d, err := s.descriptor()
	if err != nil {
		return err
	}
	token, err := s.client.Token()
	if err != nil {
		return err
	}
	if LevelOf(d, token) < need {
		return win32.ErrAccessDenied
	}
	return nil
}

// LevelOf is the best level of a caller. Backup privilege gives Read by itself.
func LevelOf(d *sd.Descriptor, t *sd.Token) Level {
	best := LevelNone
	if t.Privileges&sd.BackupPrivilege != 0 {
		best = LevelBackup
	}
	granted, err := sd.AccessCheck(d, t, sd.MaximumAllowed, sd.ClusterMapping())
	switch {
	case err != nil:
		return best
	case granted&sd.ClusterAll == sd.ClusterAll:
		return LevelAll
	case granted&sd.ClusterRead != 0:
		return max(best, LevelRead)
	}
	return best
}

// descriptor reads the cluster's security descriptor as it is now.
func (s *Session) descriptor() (d *sd.Descriptor, err error) {
	err = s.View(func(tx *clusdb.Tx) error {
		d, err = s.security.at(tx, s.readSecurity)
		return err
	})
	return d, err
}

// readSecurity reads the cluster's descriptor. One that is damaged leaves the cluster to its Administrators rather than to nobody.
func (c *Cluster) readSecurity(tx *clusdb.Tx) (*sd.Descriptor, error) {
	raw, err := clusdb.ClusterSecurity(tx)
	if errors.Is(err, clusdb.ErrNotFound) {
		return sd.DefaultCluster(), nil
	}
	if err != nil {
		return nil, err
	}
	d, err := sd.Parse(raw)
	if err != nil {
		c.log.Error().Err(err).Msg("the cluster's security descriptor is damaged: only Administrators have access")
		return sd.DefaultCluster(), nil
	}
	return d, nil
}

// KeyToken is the authorization context of the caller for keys, with what the cluster's descriptor grants it. It goes by the descriptor that a call
// has looked at last, so it needs no transaction: admit judges each call on a key by the present one.
func (s *Session) KeyToken() (*sd.Token, error) {
	t, err := s.client.Token()
	last := s.security.last.Load()
	if err != nil || last == nil {
		return t, err
	}
	known := *t
	switch LevelOf(last.value, t) {
	case LevelNone:
	case LevelRead, LevelBackup:
		known.Cluster = sd.ClusterRead
	case LevelAll:
		known.Cluster = sd.ClusterAll
	}
	return &known, nil
}

// mayProtect refuses a descriptor for the cluster which is none, or which would leave its author without All: the last administrator
// cannot lock everybody out. No descriptor stands for the default.
func (s *Session) checkNewDescriptor(raw []byte) error {
	d := sd.DefaultCluster()
	if len(raw) > 0 {
		var err error
		if d, err = sd.Parse(raw); err != nil {
			return win32.ErrInvalidSecurityDescr
		}
	}
	token, err := s.KeyToken()
	if err != nil {
		return err
	}
	if LevelOf(d, token) < LevelAll {
		return win32.ErrInvalidParameter
	}
	return nil
}

// PrepareValueWrite is for clients that change a value of the registry; no data stands for deleting it. The cluster's descriptor is guarded as
// the property is that shows it, and the catalogs learn what is theirs.
func (s *Session) PrepareValueWrite(tx *clusdb.Tx, key clusdb.KeyID, name string, data []byte) error {
	if key == clusdb.Root && clusdb.SameName(name, clusdb.ValSecurity) {
		return s.checkNewDescriptor(data)
	}
	return invalidateCatalog(tx, key, name)
}
