package unitgate

import (
	"context"
	"errors"
	"maps"
	"slices"
)

// An evicted machine keeps its units reserved, because the cluster goes on running them. Disabling
// them would not do: another unit can pull one in, and a socket or timer can start it.

// evictedPreamble marks the drop-in of such a unit. Its advice also works without clusd.
const evictedPreamble = "# This machine has left the cluster that runs this unit. A start does nothing.\n" +
	"# To take the unit back: clusd release-units, or delete this file and run systemctl daemon-reload\n" +
	condition

// KeepAfterEviction keeps the reserved units from starting until Release is called, or until a
// cluster reserves them again. It returns their names.
func KeepAfterEviction(ctx context.Context) ([]string, error) {
	have, err := readGates(preamble)
	if err != nil {
		return nil, err
	}
	if len(have) == 0 {
		return nil, nil
	}
	err = markReloadDue()
	for unit, owner := range have {
		err = errors.Join(err, Revoke(unit), removeRuntimeDropIns(unit))
		if owner != "" {
			err = errors.Join(err, writeDropIn(DropIn(unit), evictedPreamble+owner+"\n"))
		}
	}
	return slices.Sorted(maps.Keys(have)), errors.Join(err, reloadIfDue(ctx))
}

// ReleaseUnlessEvicted is Release, except for the units that an eviction has kept reserved. It
// returns the names of both kinds.
func ReleaseUnlessEvicted(ctx context.Context) (released, kept []string, err error) {
	evicted, err := readEvicted()
	if err != nil {
		return nil, nil, err
	}
	released, err = releaseExcept(ctx, evicted)
	return released, slices.Sorted(maps.Keys(evicted)), err
}

// readEvicted returns the gates that KeepAfterEviction has written.
func readEvicted() (gates, error) {
	all, err := readGates(evictedPreamble)
	maps.DeleteFunc(all, func(_, owner string) bool { return owner == "" })
	return all, err
}
