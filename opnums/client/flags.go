package client

import "clusd/opnums/wire"

// OnlineOptions are the flags of a start.
type OnlineOptions struct {
	IgnoreLocked   bool // also if a resource is in locked mode
	IgnoreAffinity bool // also if that violates an affinity rule
	BestNode       bool // see OnlineAtBest
}

func flagIf(set bool, flag uint32) uint32 {
	if set {
		return flag
	}
	return 0
}

const ignoreLocked = 1 // in the flags of all starts and stops

// OnlineWith brings a group or a resource online.
func (o *Object) OnlineWith(options OnlineOptions) (err error) {
	flags := flagIf(options.IgnoreLocked, ignoreLocked)
	if o.Class == Groups {
		flags |= flagIf(options.BestNode, 4) | flagIf(options.IgnoreAffinity, 8)
		_, err = call[wire.Result](o.c, 130, &wire.OnlineGroupExIn{Group: wire.HGroup(o.h), OnlineFlags: flags})
		return err
	}
	flags |= flagIf(options.BestNode, 8) | flagIf(options.IgnoreAffinity, 0x20)
	_, err = call[wire.Result](o.c, 135, &wire.OnlineResourceExIn{Resource: wire.HRes(o.h), OnlineFlags: flags})
	return err
}

// OfflineLocked is Offline for a group or resource that may be in locked mode.
func (o *Object) OfflineLocked() (err error) { return o.OfflineWith(true, nil) }

// DrainTo pauses a node and moves its groups to target, or for nil to the best nodes. With
// keepRunning, a group that cannot move stays, and the drain fails.
func (o *Object) DrainTo(target *Object, keepRunning bool) (err error) {
	const remainOnMoveError = 1
	flags := flagIf(keepRunning, remainOnMoveError)
	if target == nil {
		_, err = call[wire.Result](o.c, 126, &wire.PauseNodeExIn{Node: wire.HNode(o.h), Drain: 1, PauseFlags: flags})
		return err
	}
	_, err = call[wire.Result](o.c, 127, &wire.PauseNodeWithDrainTargetIn{Node: wire.HNode(o.h), PauseFlags: flags, DrainTarget: wire.HNode(target.h)})
	return err
}
