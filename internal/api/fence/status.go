// Package fence defines what a client learns about the fencing of a node, and which fence agents can
// prove a power-off.
package fence

// Status describes the latest fencing of a node.
type Status struct {
	Refusal string `json:"refusal,omitempty"` // why control.Fence did nothing
	Running bool   `json:"running,omitempty"`
	Device  string `json:"device,omitempty"`  // the device that has confirmed the power-off
	Failure string `json:"failure,omitempty"` // with Device: the node was not switched on again
}

// Problem explains why a requested fencing that has ended was no success, as a predicate of the node.
// It returns "" after a success.
func (s Status) Problem() string {
	switch {
	case s.Device != "" && s.Failure != "":
		return "was switched off, but not on again: " + s.Failure
	case s.Device != "":
		return ""
	case s.Failure != "":
		return "was not fenced: " + s.Failure
	}
	return "may not have been fenced, because the fencing was interrupted: the cluster log says why"
}
