package main

import (
	"cmp"
	"fmt"
	"os"
	"strconv"

	"clusd/internal/api/control"
	"clusd/internal/api/forecast"
	"clusd/internal/api/health"
	"clusd/internal/api/migration"
	naming "clusd/internal/api/names"
	"clusd/internal/api/progress"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

func nodeVerbs() []verb {
	drain := func(request func(*client.Object) error) ops.Action {
		return ops.Repeatable(win32.ErrClusterNodeEvacuationInProgress, onObject(request))
	}
	return []verb{
		{
			use: "pause NAME", short: "Keep a node from taking over groups", observe: untilState("Paused"),
			do: onObject(func(o *client.Object) error { return o.Pause(false) }),
		},
		{
			use: "drain NAME", short: "Pause a node and move its groups away", ask: "Drain", observe: observeDrain, present: presentDrain, warns: true,
			do: drain(func(o *client.Object) error { return o.Pause(true) }), follow: ops.NoteDrained,
			migrations: migrationsFrom,
			other: &other{
				flag: "keep-running", help: "fail instead of stopping a group that no other node can run; implies --wait",
				do: drain((*client.Object).DrainOrFail), waits: true,
			},
		},
		{
			use: "resume NAME", short: "Resume a paused node and move its groups back", observe: untilState("Up"),
			do: ops.Repeatable(win32.ErrClusterNodeNotPaused, onObject(resumeNode)), follow: noteResumed,
			migrations: func(node string) migration.Query { return migration.Query{To: node} },
		},
		{
			use: "evict NAME", short: "Remove a node from the cluster", do: onObject((*client.Object).Evict), ask: "Evict",
			anyway: &other{flag: "force", help: "evict it even if it has the only current copy of a clone's data", do: onObject((*client.Object).ForceEvict)},
			note:   control.AfterEviction, removes: true, movesVotes: true, warns: true, present: survival(client.CheckVoterEvict),
		},
		fenceVerb(),
		{use: "cancel-drain NAME", short: "Stop a drain: the remaining groups stay, and the node stays paused (clusd only)", do: sendControl(control.CancelDrain)},
		{use: "clear-quarantine NAME", short: "Let a node that failed too often host groups again (clusd only)", do: sendControl(control.ClearQuarantine)},
	}
}

// resumeNode asks for an immediate failback.
func resumeNode(o *client.Object) error { return o.Resume(1) }

func noteResumed(c *client.Client, node *client.Object, moves *progress.Moves) error {
	return ops.NoteForecast(c, func(c *client.Client) error { return c.With(client.Nodes, node.Name, resumeNode) }, moves)
}

func untilState(want string) observer {
	return func(o *client.Object) (r progress.Report, err error) {
		if r.State, _, err = o.State(); r.State == want {
			r.Result = health.Reached
		}
		return r, err
	}
}

// observeDrain reads NodeDrainStatus, which Windows has too.
func observeDrain(o *client.Object) (progress.Report, error) {
	text, err := o.Told("NodeDrainStatus")
	if err != nil {
		return progress.Report{}, err
	}
	status, _ := strconv.ParseUint(text, 10, 32) // 0 means that there is no drain
	state, _, err := o.State()
	return progress.Drain(state, uint32(status)), err
}

// drainFailure returns the error for a drain that has failed, with the groups that have stayed.
func drainFailure(c *client.Client, node *client.Object, r progress.Report) error {
	if r.State != "Paused" {
		return exit.Errorf(exit.Failure, "the drain of node %q has failed: %s", node.Name, r.Cause)
	}
	var left []string
	groups, _ := c.GroupList() // an error only costs the names
	for _, g := range groups {
		if naming.Equal(g.Owner, node.Name) && client.Groups.StateName(g.State) != "Offline" {
			left = append(left, strconv.Quote(g.Name))
		}
	}
	return exit.Errorf(exit.Failure, "the drain of node %q has failed: clusctl history says why\nThe node is paused, and has these groups: %s",
		node.Name, cmp.Or(forecast.Some(left), "none"))
}

func presentDrain(c *client.Client, o *client.Object, f *forecast.Forecast) (view, error) {
	if f == nil {
		return whatif(c, o.Name, drainEvent)
	}
	return forecastRows{f, os.Stderr}, nil
}

// survival adds to a forecast whether the cluster would keep quorum, which Windows answers too.
func survival(function uint32) func(*client.Client, *client.Object, *forecast.Forecast) (view, error) {
	return func(c *client.Client, o *client.Object, f *forecast.Forecast) (view, error) {
		id, err := o.ID()
		if err != nil {
			return nil, err
		}
		ok, err := c.Survives(function, id)
		text := "The cluster would keep quorum."
		if !ok {
			text = "The cluster would lose quorum and stop."
		}
		value := struct {
			Survives bool `json:"survives"`
			*forecast.Forecast
		}{ok, f}
		return withForecast{&document{value, "", func(s *screen, _ bool) { fmt.Fprintln(s, text) }}, forecastView{f, os.Stderr}}, err
	}
}
