package main

import (
	"encoding/json"
	"errors"
	"fmt"

	"clusd/internal/api/control"
	fencing "clusd/internal/api/fence"
	"clusd/internal/api/health"
	"clusd/internal/api/progress"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

func fenceVerb() verb {
	return verb{
		use: "fence NAME", short: "Switch a node off and on with its fencing device (clusd only)", ask: "Cut the power of", always: true,
		do: requestFence(), observe: observeFencing, present: survival(client.CheckVoterDown),
	}
}

// requestFence returns an action that asks for fencing. It does not repeat a request whose response
// was lost, because that could switch the node off twice.
func requestFence() ops.Action {
	lost := false
	return func(c *client.Client, o *client.Object, _ []string) error {
		if lost {
			return exit.Errorf(exit.Failure, "the response was lost: before you retry, check in clusctl history whether the node was fenced")
		}
		s, err := fenceControl(o, control.Fence)
		if lost = ops.InDoubt(c, err); s.Refusal != "" {
			return exit.Errorf(exit.Failure, "node %q was not fenced: %s", o.Name, printable.String(s.Refusal))
		}
		return err
	}
}

// observeFencing returns how far the fencing of a node is, or an error if it has failed.
func observeFencing(o *client.Object) (progress.Report, error) {
	s, err := fenceControl(o, control.ReadFence)
	if err != nil || s.Running {
		return progress.Report{State: "being fenced"}, err
	}
	if problem := s.Problem(); problem != "" {
		return progress.Report{}, exit.Errorf(exit.Failure, "node %q %s", o.Name, printable.String(problem))
	}
	return progress.Report{Result: health.Reached, State: "fenced by " + printable.String(s.Device)}, nil
}

func fenceControl(o *client.Object, function uint32) (s fencing.Status, _ error) {
	data, err := o.Control(function, nil)
	if errors.Is(err, client.Status(win32.ErrInvalidFunction)) {
		return s, errors.New("this server has no power fencing: connect to a node with a current version of clusd")
	}
	if err != nil {
		return s, err
	}
	if err = json.Unmarshal(data, &s); err != nil {
		return s, fmt.Errorf("decode the fencing status: %w", err)
	}
	return s, nil
}
