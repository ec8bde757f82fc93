package types

import (
	"context"
	"errors"
	"sync"

	"clusd/internal/host/unitgate"
)

// ownedUnit is a unit with the permit that systemd needs in order to start it. It holds the permit
// from the start to the stop, except while it is suspended.
type ownedUnit struct {
	*unit

	permitting sync.Mutex // guards permitted, and orders the changes of the permit
	permitted  bool
}

func (o *ownedUnit) setPermit(permitted bool) error {
	o.permitting.Lock()
	defer o.permitting.Unlock()
	o.permitted = permitted
	if permitted {
		return unitgate.Grant(o.name)
	}
	return unitgate.Revoke(o.name)
}

// Online also tries without a permit, because the unit may not be reserved.
func (o *ownedUnit) Online(ctx context.Context) error {
	refused := o.setPermit(true)
	if err := o.unit.Online(ctx); err != nil {
		return errors.Join(err, refused)
	}
	return nil
}

func (o *ownedUnit) Offline(ctx context.Context) error {
	kept := o.setPermit(false)
	return errors.Join(o.unit.Offline(ctx), kept)
}

func (o *ownedUnit) Terminate(ctx context.Context) error {
	kept := o.setPermit(false)
	return errors.Join(o.unit.Terminate(ctx), kept)
}

// Suspend ends the permit, because a restart would replace the frozen processes by running ones.
func (o *ownedUnit) Suspend(ctx context.Context) error {
	if err := o.unit.Suspend(ctx); err != nil {
		return err
	}
	return o.setPermit(false)
}

func (o *ownedUnit) Resume(ctx context.Context) error {
	_ = o.setPermit(true) // IsAlive retries
	return o.unit.Resume(ctx)
}

// IsAlive also restores a permit that was removed.
func (o *ownedUnit) IsAlive(ctx context.Context) error {
	o.permitting.Lock()
	if o.permitted {
		_ = unitgate.Grant(o.name) // the next poll retries
	}
	o.permitting.Unlock()
	return o.unit.IsAlive(ctx)
}
