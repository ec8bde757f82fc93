package httpapi

import (
	"cmp"
	"errors"
	"strconv"
	"strings"

	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/health"
	"clusd/internal/api/migration"
	"clusd/internal/api/progress"
	"clusd/opnums/admin"
	"clusd/opnums/win32"
)

// outcome is the schema Outcome.
type outcome struct {
	Status string `json:"status"`
	State  string `json:"state,omitempty"`
	Node   string `json:"node,omitempty"`

	Warning string `json:"warning,omitempty"`
}

var (
	done    = outcome{Status: "done"}
	pending = outcome{Status: "pending"}
	stored  = outcome{Status: "stored"}
)

// outcomeOf converts the result of an operation, in which two codes are not failures.
func outcomeOf(err error) (any, error) {
	switch {
	case errors.Is(err, win32.ErrIOPending):
		return pending, nil
	case errors.Is(err, win32.ErrResourcePropertiesStored):
		return stored, nil
	}
	return done, err
}

// conclude answers an action whose request to the engine has returned err.
func (c *call) conclude(err error, probe func() (admin.Progress, error)) (any, error) {
	body, err := outcomeOf(err)
	if err != nil {
		return nil, err
	}
	return c.await(body, probe)
}

// act returns the handler of an operation without arguments.
func act(do func(*admin.Session, admin.Object, admin.Action) error, goal health.Goal) objectHandler {
	return func(c *call, o admin.Named) (any, error) {
		err := c.whenIdle(o, func() error { return do(c.Session, o.Object, admin.Action{}) })
		return c.conclude(err, c.follow(o, goal))
	}
}

// target returns the node with a name or ID, or nil for "".
func (c *call) target(name string) (*admin.Named, error) {
	if name == "" {
		return nil, nil
	}
	node, err := c.find(schema.ClassNode, name)
	return &node, err
}

func moveGroup(c *call, group admin.Named) (any, error) {
	var in struct {
		Node, Migration                             string
		Queue, IgnoreAffinity, Force, ReturnOnError bool
	}
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	to, err := c.target(in.Node)
	if err != nil {
		return nil, err
	}
	var how admin.Action
	if how.Migration, err = (guestChoice{Migration: in.Migration}).kind(true, false); err != nil {
		return nil, err
	}
	if in.Queue {
		how.Flags |= failover.MoveQueue
	}
	if in.IgnoreAffinity {
		how.Flags |= failover.MoveIgnoreAffinity
	}
	if in.ReturnOnError {
		how.Flags |= failover.MoveReturnOnError
	}
	if in.Force {
		how.Flags |= failover.MoveIgnoreLock
	}
	var probe func() (admin.Progress, error)
	err = c.whenIdle(group, func() error {
		from, failed := c.GroupState(group.Object)
		if failed != nil {
			return failed
		}
		move := progress.Move{From: from.Node, To: cmp.Or(to, &admin.Named{}).Name}
		if probe, failed = c.withGuests(guestsOf(group), c.followTo(group, health.GoalSettled, move)); failed != nil {
			return failed
		}
		if to != nil {
			return c.MoveGroupTo(group.Object, to.Object, how)
		}
		return c.MoveGroup(group.Object, how)
	})
	return c.conclude(err, probe)
}

func cancelMove(c *call, group admin.Named) (any, error) {
	return outcomeOf(c.CancelGroupOperation(group.Object))
}

// restarts returns the handler of an operation that returns when the restart has begun.
func restarts(do func(*admin.Session, admin.Object) error) objectHandler {
	return func(c *call, o admin.Named) (any, error) {
		if err := c.whenIdle(o, func() error { return do(c.Session, o.Object) }); err != nil {
			return nil, err
		}
		return c.await(pending, c.follow(o, health.GoalSettled))
	}
}

func failResource(c *call, o admin.Named) (any, error) { return outcomeOf(c.FailResource(o.Object)) }

// awaitOutcome waits for a group or resource without asking anything of it.
func awaitOutcome(c *call, o admin.Named) (any, error) {
	goals := map[string]health.Goal{"settled": health.GoalSettled, "online": health.GoalOnline, "offline": health.GoalOffline}
	goal := cmp.Or(c.r.URL.Query().Get("goal"), "settled")
	if goals[goal] == 0 {
		return nil, invalid("goal takes settled, online or offline, not %.40q", goal)
	}
	to, err := c.target(c.r.URL.Query().Get("node"))
	if err != nil {
		return nil, err
	}
	return c.onlyAwaitGuests(guestsOf(o), c.followTo(o, goals[goal], progress.Move{To: cmp.Or(to, &admin.Named{}).Name}))
}

func awaitDrain(c *call, node admin.Named) (any, error) {
	observer, err := c.FollowDrain(node, c.deadline, true)
	if err != nil {
		return nil, err
	}
	return c.onlyAwaitGuests(migration.Query{From: node.ID}, observer.Observe)
}

// onlyAwaitGuests is onlyAwait for an outcome that migrations or saves are a part of.
func (c *call) onlyAwaitGuests(q migration.Query, probe func() (admin.Progress, error)) (any, error) {
	probe, err := c.withGuests(q, probe)
	if err != nil {
		return nil, err
	}
	return c.onlyAwait(probe)
}

// onlyAwait answers a request that only waits for an outcome.
func (c *call) onlyAwait(probe func() (admin.Progress, error)) (any, error) {
	if c.wait == 0 {
		return nil, invalid("the query needs the parameter wait, as in ?wait=60")
	}
	return c.await(done, probe)
}

func pauseNode(c *call, node admin.Named) (any, error) { return outcomeOf(c.PauseNode(node.Object)) }

func drainNode(c *call, node admin.Named) (any, error) {
	var in struct {
		Node        string
		KeepRunning bool
	}
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	to, err := c.target(in.Node)
	if err != nil {
		return nil, err
	}
	var flags uint32
	if in.KeepRunning {
		flags = failover.PauseRemainOnMoveError
	}
	drain := func(c *call) (any, error) {
		if to != nil {
			return outcomeOf(c.DrainNodeTo(node.Object, to.Object, flags))
		}
		return outcomeOf(c.DrainNode(node.Object, flags))
	}
	begun := pending
	if f, failed := c.dryRun(drain); failed == nil { // the drain does not depend on its forecast
		begun.Warning = strings.Join(f.Stops(), "; ")
	}
	observer, err := c.FollowDrain(node, c.deadline, false)
	if err != nil {
		return nil, err
	}
	probe, err := c.withGuests(migration.Query{From: node.ID}, observer.Observe)
	if err != nil {
		return nil, err
	}
	if _, err = drain(c); err != nil {
		return nil, err
	}
	return c.await(begun, probe)
}

func resumeNode(c *call, node admin.Named) (any, error) {
	const immediate, policy = 1, 2 // CLUSTER_NODE_RESUME_FAILBACK_TYPE
	var in struct{ Failback string }
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	switch in.Failback {
	case "", "never":
		return outcomeOf(c.ResumeNode(node.Object))
	case "immediate":
		return outcomeOf(c.ResumeNodeWithFailback(node.Object, immediate))
	case "policy":
		return outcomeOf(c.ResumeNodeWithFailback(node.Object, policy))
	}
	return nil, invalid("failback takes never, immediate or policy, not %.40q", in.Failback)
}

func setMaintenance(c *call, o admin.Named) (any, error) {
	var in struct{ Enabled *bool }
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	if in.Enabled == nil {
		return nil, invalid("the body needs the field enabled")
	}
	c.mention("enabled=" + strconv.FormatBool(*in.Enabled))
	return outcomeOf(c.SetMaintenance(o.Object, *in.Enabled))
}
