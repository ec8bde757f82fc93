package health

import (
	"math"
	"time"
)

const (
	// ConfirmTime is how long a running or failed state must last before it is an outcome. A program
	// that exits at once is Online until its exit is reported, which takes milliseconds. A longer
	// time would catch programs that fail later, but would delay every successful wait.
	ConfirmTime = 500 * time.Millisecond
	// restartTime is how long a failure must last if the observer has not asked whether work is left.
	// It covers the default RestartDelay of 500 ms and the start of a failover.
	restartTime = 2 * time.Second
	// Final is the Progress.Lasted of an observer that cannot watch any longer. The replies of ClusAPI
	// and WMI use it, because those protocols report the state at the time of the reply.
	Final time.Duration = math.MaxInt64
)

// The names of the states of groups and resources, by their numbers in ClusAPI.
var (
	GroupStates    = map[uint32]string{0: "Online", 1: "Offline", 2: "Failed", 3: "PartialOnline", 4: "Pending"}
	ResourceStates = map[uint32]string{1: "Initializing", 2: "Online", 3: "Offline", 4: "Failed", 0x81: "OnlinePending", 0x82: "OfflinePending"}
)

// Goal is what a request asks of a group, resource or clone.
type Goal int

// The goals. The zero Goal is judged like GoalSettled.
const (
	GoalSettled Goal = iota + 1 // a move or restart: any steady state except Failed
	GoalOnline
	GoalOffline
)

// Result is what has become of a request.
type Result int

// The results.
const (
	Pending Result = iota
	Reached
	Failed
)

// Progress is what an observer knows of an object after a request.
type Progress struct {
	Goal    Goal
	State   string
	Lasted  time.Duration // how long the observer has seen State, or Final
	Busy    bool          // the cluster still works on the object, or will retry it in time
	Unasked bool          // the observer does not know Busy
	Confirm time.Duration // how long Online must last, if the observer promises more than ConfirmTime
}

// Steady reports whether a state can last.
func Steady(state string) bool {
	return state == "Online" || state == "Offline" || state == "Failed" || state == "PartialOnline"
}

// Outcome judges whether a request has reached its goal, has failed, or is still pending.
func Outcome(p Progress) Result {
	after := func(d time.Duration, r Result) Result {
		if p.Lasted < d {
			return Pending
		}
		return r
	}
	switch {
	case !Steady(p.State):
		return Pending
	case p.Goal == GoalOffline && p.State == "Offline":
		return Reached
	case p.Goal == GoalOffline && p.State != "Failed": // its dependents may have to stop first
		return Pending
	case p.State == "Online":
		return after(max(ConfirmTime, p.Confirm), Reached)
	case p.Busy: // a group is Failed while it fails over, and Offline while it waits for a provider
		return Pending
	case p.Goal != GoalOnline && p.State == "Offline":
		return Reached
	case p.Goal != GoalOnline && p.State == "PartialOnline":
		return after(ConfirmTime, Reached)
	case p.Unasked:
		return after(restartTime, Failed)
	}
	return after(ConfirmTime, Failed)
}
