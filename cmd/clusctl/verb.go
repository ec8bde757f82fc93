package main

import (
	"errors"
	"os"

	"clusd/internal/api/forecast"
	"clusd/internal/api/health"
	"clusd/internal/api/restart"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// method returns an action that calls a method whose only argument is the object.
func method(opnum uint16) ops.Action {
	return func(_ *client.Client, o *client.Object, _ []string) error { return o.Do(opnum) }
}

// onObject returns an action that needs only the object.
func onObject(do func(*client.Object) error) ops.Action {
	return func(_ *client.Client, o *client.Object, _ []string) error { return do(o) }
}

func renameVerb() verb {
	return verb{
		use: "rename NAME NEWNAME", short: "Rename the object", args: []string{"NEWNAME"}, removes: true,
		do:    func(_ *client.Client, o *client.Object, args []string) error { return o.Rename(args[0]) },
		check: func(class *client.Class, args []string) error { return class.CheckName(args[0]) },
	}
}

// sendControl returns an action that sends a control code without input.
func sendControl(function uint32) ops.Action {
	return func(_ *client.Client, o *client.Object, _ []string) error {
		_, err := o.Control(function, nil)
		return err
	}
}

func onlineVerb(short string, do ops.Action) verb {
	return verb{use: "online NAME", alias: "start", short: short, do: ops.Repeatable(win32.ErrInvalidState, do), goal: health.GoalOnline, starts: true}
}

func deleteVerb(short string) verb {
	return verb{
		use: "rm NAME", alias: "delete", short: short, ask: "Delete", removes: true, ends: true,
		do: func(_ *client.Client, o *client.Object, _ []string) error { return o.Delete() },
	}
}

// waitVerb returns the verb that only waits for pending operations.
func waitVerb() verb {
	return verb{
		use: "wait NAME", short: "Wait until the object is no longer pending",
		do:   func(*client.Client, *client.Object, []string) error { return nil },
		goal: health.GoalSettled, always: true,
	}
}

func groupVerbs() []verb {
	remove := deleteVerb("Delete an empty group, or with --resources a group and its resources")
	remove.other = &other{flag: "resources", help: "take the group offline and delete its resources first", do: func(c *client.Client, o *client.Object, _ []string) error {
		return c.DeleteWhole(o)
	}}
	remove.present = inGroup
	return []verb{
		renameVerb(), remove,
		onlineVerb("Bring a group online, and reset its count of failovers", method(49)),
		waitVerb(),
		offlineVerb("Take a group offline"),
		{
			use: "restart NAME", short: "Restart the running resources of a group", ask: "Restart",
			do: restartGroup(), goal: health.GoalSettled,
		},
		moveVerb(),
		{
			use: "cancel NAME", short: "Cancel a migration, or a waiting move such as one queued with --queue",
			do: ops.Repeatable(win32.ErrInvalidState, func(_ *client.Client, o *client.Object, _ []string) error { return o.CancelMove() }),
		},
	}
}

const forceMoveHelp = "move even if a resource is locked, or a database would lose a failover slot"

// restartGroup restarts the resources of a group. The group's persistent state stays online, so the
// cluster finishes even if clusctl exits.
func restartGroup() ops.Action {
	asked, begun := map[string]ops.Action{}, false
	return func(c *client.Client, o *client.Object, _ []string) error {
		members, err := o.Members()
		if err != nil {
			return err
		}
		providers := map[string][][]string{}
		for _, name := range members {
			err = c.With(client.Resources, name, func(r *client.Object) error {
				on, e := r.Dependencies()
				providers[name] = client.Sets(on, members)
				return e
			})
			if err != nil {
				return err
			}
		}
		send := func(c *client.Client) error {
			return restart.Group(members, providers, func(name string) error {
				if asked[name] == nil {
					asked[name] = ops.AtMostOnce((*client.Object).Restart)
				}
				return c.With(client.Resources, name, func(r *client.Object) error { return asked[name](c, r, nil) })
			})
		}
		if !c.InDryRun() && !begun && len(restart.Order(members, providers)) > 1 { // none restarts if one is refused
			if _, err = ops.DryRun(c, send); err != nil && !errors.Is(err, ops.ErrNoDryRun) {
				return err
			}
			begun = true
		}
		return send(c)
	}
}

// inGroup lists the resources that would be deleted with a group.
func inGroup(_ *client.Client, o *client.Object, f *forecast.Forecast) (view, error) {
	t := &table{columns: []column{{"DELETED ONLY WITH --resources", "resource", false}}, empty: "The group has no resources."}
	members, err := o.Members()
	for _, m := range members {
		t.add(m)
	}
	return withForecast{t, forecastView{f, os.Stderr}}, err
}

// sameNode reports whether two names or IDs refer to the same node.
func sameNode(c *client.Client, a, b string) (bool, error) {
	first, err := idOf(c, client.Nodes, a)
	if err != nil {
		return false, err
	}
	second, err := idOf(c, client.Nodes, b)
	return first == second, err
}

// removeOwner removes a possible owner, but never the last one: a resource without possible owners
// may run on every node.
func removeOwner(c *client.Client, o *client.Object, args []string) error {
	owners, err := o.Owners()
	if err == nil && len(owners) == 1 {
		var last bool
		if last, err = sameNode(c, owners[0], args[0]); last {
			return exit.Errorf(exit.Failure, "%s is its only possible owner, and a resource without possible owners may run on every node: add another owner first", owners[0])
		}
	}
	if err != nil {
		return err
	}
	return c.With(client.Nodes, args[0], o.RemoveOwner)
}

func offline(_ *client.Client, o *client.Object, _ []string) error { return o.Offline() }

func resourceVerbs() []verb {
	return []verb{
		renameVerb(), deleteVerb("Delete a resource that is offline"), waitVerb(),
		onlineVerb("Bring a resource and its providers online", method(17)),
		offlineVerb("Take a resource and its dependents offline"),
		{
			use: "restart NAME", short: "Restart a resource and its dependents", ask: "Restart",
			do:   ops.AtMostOnce((*client.Object).Restart),
			goal: health.GoalSettled,
		},
		{use: "fail NAME", short: "Make a resource fail, to test recovery", do: ops.AtMostOnce(ops.FailResource), ask: "Fail"},
		{
			use: "regroup NAME GROUP", short: "Move a resource to another group", args: []string{"GROUP"}, classes: []*client.Class{client.Groups},
			do: ops.WithOther(win32.ErrAlreadyExists, client.Groups, (*client.Object).ChangeGroup),
		},
		{
			use: "add-owner NAME NODE", short: "Add a node to the possible owners", args: []string{"NODE"}, classes: []*client.Class{client.Nodes},
			do: ops.WithOther(win32.ErrObjectAlreadyExists, client.Nodes, (*client.Object).AddOwner),
		},
		{use: "rm-owner NAME NODE", short: "Remove a node from the possible owners", args: []string{"NODE"}, classes: []*client.Class{client.Nodes}, do: ops.Repeatable(win32.ErrClusterNodeNotFound, removeOwner)},
	}
}
