package client

import (
	"strings"
	"time"

	"clusd/internal/api/control"
	"clusd/internal/api/progress"
)

// idlePollInterval is the time between two attempts of WhenIdle.
const idlePollInterval = 100 * time.Millisecond

// Why asks for the reasons of the state of a group, or of a resource's group. It returns nil if the
// server cannot tell, because it is not clusd or has not placed the group yet.
func (o *Object) Why() (*Answer, error) {
	group, err := o.groupID()
	if err != nil {
		return nil, err
	}
	answer, err := o.c.Ask(&Question{Kind: control.AskWhy, Group: group})
	if _, refused := statusOf(err); refused && !Unready(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return answer, nil
}

// groupID returns the ID of a group, or of a resource's group.
func (o *Object) groupID() (id string, err error) {
	if o.Class == Groups {
		return o.ID()
	}
	now, err := o.ResourceState()
	if err != nil {
		return "", err
	}
	err = o.c.With(Groups, now.GroupName, func(g *Object) error {
		id, err = g.ID()
		return err
	})
	return id, err
}

// WhenIdle calls request for a group or resource. The cluster refuses most requests with
// ERROR_INVALID_STATE while the object starts, stops or moves. WhenIdle repeats the call while that
// is the case, for at most the given time.
func (o *Object) WhenIdle(limit time.Duration, request func() error) error {
	deadline := time.Now().Add(limit)
	return progress.WhenIdle(request, o.busy, func() (bool, error) {
		time.Sleep(idlePollInterval)
		return time.Now().Before(deadline), nil
	})
}

// busy reports whether the cluster is working on a group or resource. The state alone does not show
// that, because a group is Failed while it fails over.
func (o *Object) busy() (bool, error) {
	state, _, err := o.State()
	if err != nil || strings.HasSuffix(state, "Pending") {
		return err == nil, err
	}
	answer, err := o.Why()
	return answer != nil && answer.Detail != nil && answer.Detail.Busy, err
}

// offlineTimeout is how long DeleteWhole waits for resources to stop.
const offlineTimeout = 5 * time.Minute
