package module

import (
	"errors"
	"time"

	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// stopTimeout is how long RemoveResource waits for a resource to stop.
const stopTimeout = 10 * time.Minute

// RemoveResource stops a resource, removes the dependencies on it, and deletes it. It first tries
// that in a dry run, so a resource that cannot be deleted keeps running.
func RemoveResource(c *client.Client, o *client.Object, _ []string) error {
	err := o.Delete()
	if !errors.Is(err, win32.ErrResourceOnline) && !errors.Is(err, win32.ErrInvalidState) && !errors.Is(err, win32.ErrDependentResourceExists) {
		return err
	}
	remove := func(c *client.Client) error { return stopAndDelete(c, o) }
	if !c.InDryRun() {
		switch _, refusal := ops.DryRun(c, remove); {
		case errors.Is(refusal, ops.ErrNoDryRun): // the server's refusal says what to do first
			return err
		case refusal != nil:
			return refusal
		}
	}
	return remove(c)
}

func stopAndDelete(c *client.Client, o *client.Object) error {
	if err := stopForGood(c, o); err != nil {
		return err
	}
	dependents, err := o.Dependents()
	if err != nil {
		return err
	}
	for _, name := range dependents {
		if err = c.With(client.Resources, name, func(d *client.Object) error { return d.RemoveDependency(o) }); err != nil {
			return err
		}
	}
	return o.Delete()
}

// stopForGood stops a resource, and keeps the dependents that stop with it offline. Otherwise the next
// failover would start an application without its disk.
func stopForGood(c *client.Client, o *client.Object) error {
	now, err := o.ResourceState()
	if err != nil {
		return err
	}
	ran := map[string]bool{}
	err = eachMember(c, now.GroupName, func(r *client.Object) error {
		state, _, failed := r.State()
		ran[r.Name] = state != "Offline"
		return failed
	})
	if err != nil {
		return err
	}
	if err = stop(o); err != nil {
		return err
	}
	return eachMember(c, now.GroupName, func(r *client.Object) error {
		if state, _, failed := r.State(); state != "Offline" || !ran[r.Name] {
			return failed
		}
		return stop(r)
	})
}

// stop repeats its request until the resource has stopped, because only requests advance the time
// of a dry run.
func stop(o *client.Object) error {
	for end := time.Now().Add(stopTimeout); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		if err := o.WhenIdle(time.Until(end), o.Offline); !errors.Is(err, client.Pending) {
			return err
		}
	}
	return exit.Errorf(exit.Failure, "it has not stopped within %v, and was not deleted", stopTimeout)
}
