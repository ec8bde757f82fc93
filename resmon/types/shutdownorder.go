package types

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/coreos/go-systemd/v22/dbus"
)

// A container runs in a scope unit that its runtime creates. When the machine shuts down, systemd
// would stop that unit at the same time as clusd, before the resources that depend on the container.
// The order of an existing transient unit cannot be changed without reloading systemd. So an empty
// unit is put between the two: it stops after clusd, and the container's units stop after it.

// releaseTimeout limits how long a stop waits for systemd to release the units.
const releaseTimeout = 2 * time.Second

func orderUnit(resource string) string { return "clusd-order-" + resource + ".service" }

// StopAfterClusd makes systemd keep the given units running at shutdown until clusd has stopped, or
// until ReleaseUnits is called for the resource. It ignores units that are not active, and does
// nothing without systemd.
func StopAfterClusd(ctx context.Context, resource string, names ...string) error {
	if _, err := os.Stat(runsSystemd); err != nil {
		return nil //nolint:nilerr // there is no systemd
	}
	conn, err := connect(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	units, err := conn.ListUnitsByNamesContext(ctx, names)
	if err != nil {
		return fmt.Errorf("query %s: %w", names, err)
	}
	var active []string
	for _, u := range units {
		if up(u) {
			active = append(active, u.Name)
		}
	}
	if len(active) == 0 {
		return nil
	}
	properties := []dbus.Property{
		dbus.PropDescription("Shutdown order of cluster resource " + resource),
		dbus.PropType("oneshot"), dbus.PropRemainAfterExit(true), dbus.PropExecStart([]string{"/bin/true"}, false),
		dbus.PropBindsTo(active...), dbus.PropAfter(active...), dbus.PropBefore(ownUnit),
	}
	return job(ctx, conn, "start", orderUnit(resource), func(ctx context.Context, name, mode string, result chan<- string) (int, error) {
		return conn.StartTransientUnitContext(ctx, name, mode, properties, result)
	})
}

// ReleaseUnits undoes StopAfterClusd. Call it before stopping the units: while clusd is stopping,
// a request to stop them would wait for clusd, and clusd for the request.
func ReleaseUnits(ctx context.Context, resource string) {
	if _, err := os.Stat(runsSystemd); err != nil {
		return
	}
	limit := releaseTimeout
	if end, ok := ctx.Deadline(); ok { // it may be the end of the lease
		limit = min(limit, time.Until(end)/10)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if conn, err := connect(ctx); err == nil {
		defer conn.Close()
		_, _ = conn.StopUnitContext(ctx, orderUnit(resource), "ignore-dependencies", nil) // it may not exist
	}
}
