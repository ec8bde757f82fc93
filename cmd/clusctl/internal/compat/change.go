package compat

import (
	"cmp"
	"errors"
	"strings"

	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// act runs an action with the option's value as its argument. After a reconnect it runs the action
// of the first attempt again, which knows whether a response was lost.
func (x *call) act(action ops.Action) error {
	if x.action == nil {
		x.action = action
	}
	return x.named(func(o *client.Object) error { return x.action(x.c, o, []string{x.value}) })
}

// withOther returns a change that involves the object that the option's value names. The code done
// after a lost response means that the first attempt succeeded.
func withOther(done win32.Status, do func(o, other *client.Object) error) func(x *call) error {
	return func(x *call) error { return x.act(ops.WithOther(done, x.option.value.class, do)) }
}

func addOwner(o, node *client.Object) error {
	err := o.AddOwner(node)
	if errors.Is(err, win32.ErrObjectAlreadyExists) {
		return failf(win32.ErrObjectAlreadyExists, "it is a possible owner already")
	}
	return err
}

func removeOwner(o, node *client.Object) error {
	err := o.RemoveOwner(node)
	if errors.Is(err, win32.ErrClusterNodeNotFound) {
		return failf(win32.ErrClusterNodeNotFound, "it is not a possible owner; /listowners lists them")
	}
	return err
}

func (x *call) setOwners() error {
	return x.named(func(o *client.Object) error { return o.SetPreferredOwners(x.option.value.names(x.value)) })
}

func changeCheckpoints(function uint32, change func(*client.Object, uint32, string) error) func(x *call) error {
	return func(x *call) error {
		for keys := splitKeys(x.value); x.items < len(keys); x.items++ {
			if err := x.named(func(o *client.Object) error { return change(o, function, keys[x.items]) }); err != nil {
				return err
			}
		}
		return nil
	}
}

// maintenanceModes are the values of /maintenancemode.
var maintenanceModes = map[string]bool{"on": true, "1": true, "off": false, "0": false}

func (x *call) setMaintenance() error {
	return x.named(func(o *client.Object) error { return o.Maintenance(maintenanceModes[strings.ToLower(x.value)]) })
}

func (x *call) setQuorum() error {
	size := x.number("maxlogsize", 1) << 10 // 1 KB is client.WithWitness
	return x.c.With(client.Resources, x.value, func(o *client.Object) error { return o.SetQuorumResource(x.given["path"], size) })
}

func (x *call) createGroup() error { return x.created(x.c.CreateGroup(x.object, 0)) }

func (x *call) createResource() error {
	if x.items == 0 {
		if err := x.created(x.c.CreateResource(x.given["group"], x.object, x.given["type"])); err != nil {
			return err
		}
		x.items++
	}
	if !x.has("separate") {
		return nil
	}
	return x.named(func(o *client.Object) error { return ops.SetProperties(o, []string{"SeparateMonitor=1"}) })
}

func (x *call) createType() error {
	display := cmp.Or(x.given["type"], x.object)
	return x.created(x.c.CreateType(x.object, display, x.given["dllname"], x.number("looksalive", 5000), x.number("isalive", 60000)))
}

// created filters the error of a create call. "Already exists" is success if an earlier attempt
// lost its response.
func (x *call) created(err error) error {
	if x.tries.Lost && client.Exists(err) {
		return nil
	}
	return x.tries.Note(err)
}

// rename renames the object. Later steps use the new name.
func (x *call) rename() error {
	err := x.removeName(func(o *client.Object) error { return o.Rename(x.value) })
	if err == nil {
		x.object = x.value
	}
	return err
}

func (x *call) delete() error { return x.removeName((*client.Object).Delete) }

func (x *call) evict() error { return x.removeName((*client.Object).Evict) }

// removeName runs an operation after which the object's name no longer exists.
func (x *call) removeName(do func(o *client.Object) error) error {
	err := x.named(func(o *client.Object) error { return x.tries.Note(do(o)) })
	if x.tries.Done(x.noun.class, err) {
		return nil
	}
	return err
}
