package admin

import (
	"errors"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/control"
	"clusd/opnums/win32"
)

// RotateKeys begins to replace the cluster's keys, unless a rotation is running. The cluster finishes
// by itself, and Keys shows the progress.
func (s *Session) RotateKeys() error {
	s.ask("rotate the cluster's keys")
	return s.change(func(tx *registry.Tx) error {
		if why := s.againstRotation(); why != "" {
			return refusef(win32.ErrClusterUpgradeIncompatible, "%s", why)
		}
		return errors.Join(clusdb.RotateKeys(tx), tx.Asked(registry.Root))
	})
}

// againstRotation returns why no rotation can begin, or "".
func (s *Session) againstRotation() string {
	if !s.db.AllKnow(registry.MachineVersion) {
		return "cannot rotate the keys while a node or the witness runs an older clusd: upgrade it first"
	}
	return ""
}

// Keys returns the state of the cluster's keys. It requires LevelAll.
func (s *Session) Keys() (k control.Keys, err error) {
	if err = s.requireAll(); err != nil {
		return k, err
	}
	err = s.View(func(tx *registry.Tx) error {
		r, failed := clusdb.ReadKeyRotation(tx)
		k = control.Keys{Rotations: r.Completed, Step: r.Step, Obstacle: r.Obstacle, Refusal: s.againstRotation()}
		return failed
	})
	if err == nil {
		k.Fingerprint, err = s.db.KeyFingerprint()
	}
	return k, err
}

func keyControls(class schema.Class) []controlRow {
	if class != 0 {
		return nil
	}
	return []controlRow{
		serveList(control.ReadKeys, (*Session).Keys),
		{code: control.RotateKeys, run: none, then: func(x *controlOp) ([]byte, error) { return nil, x.RotateKeys() }},
	}
}
