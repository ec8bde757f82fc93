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
