package fencing

import (
	"context"
	"slices"
	"time"

	"clusd/resmon/types/stonith"
)

// watchInterval is the pause between the questions to a device that may still switch off.
const watchInterval = 5 * time.Second

// use is one "off" of one device.
type use struct {
	stonith.Outcome
	name   string
	device stonith.Device
	until  time.Time // the "off" can take effect up to then
}

// unconfirmed lists the "off"s of an attempt that may still take effect. The target must neither
// join nor be switched on before they have settled.
type unconfirmed []*use

// add records a use that has just failed.
func (l *unconfirmed) add(u *use) {
	switch {
	case u.Pending:
		u.until = time.Now().Add(u.device.Linger())
	case u.Sent:
		u.until = time.Now().Add(settleTime)
	}
	*l = append(*l, u)
}

// settled returns when none can take effect any more.
func (l *unconfirmed) settled() (at time.Time) {
	for _, u := range *l {
		if u.until.After(at) {
			at = u.until
		}
	}
	return at
}

// watch asks the devices that are still at work until one reports off, and returns that use. It
// returns nil when all have settled or ctx ends.
func (l *unconfirmed) watch(ctx context.Context, isOff func(context.Context, *use) bool) *use {
	ctx, cancel := context.WithDeadline(ctx, l.settled())
	defer cancel()
	for ctx.Err() == nil {
		for i, u := range *l {
			if u.Pending && isOff(ctx, u) {
				*l = slices.Delete(*l, i, i+1)
				return u
			}
		}
		sleep(ctx, watchInterval)
	}
	return nil
}
