package svcctl

import (
	"context"
	"errors"
)

// These methods are for other protocols. Their caller checks access, and audits.

// State returns the state of ClusSvc ([MS-SCMR] 2.2.47).
func (s *Service) State() uint32 { return s.status().State }

// StartNode starts a stopped node, and reports whether it has changed anything. ClearQuarantine also
// applies to a running node.
func (s *Service) StartNode(ctx context.Context, o Options) bool {
	if s.beginStart() {
		s.Start(o)
		return true
	}
	readmits := o.ClearQuarantine && s.State() == running
	if readmits {
		s.clearQuarantine(ctx)
	}
	return readmits
}

// StopNode begins to stop a running node, and reports whether it has changed anything.
func (s *Service) StopNode() (bool, error) {
	if s.State() == startPending {
		return false, errors.New("the node is starting or has no quorum: use systemctl stop clusd there")
	}
	stop := s.beginStop()
	if stop != nil {
		stop()
	}
	return stop != nil, nil
}
