// Package fence defines the control codes with which a client fences a node and follows the result.
package fence

// Control codes of a node, without the byte that names the class. Both return a Status in JSON.
const (
	ControlFence = 0x6005c2 // asks the cluster to switch the node off
	ControlRead  = 0x2005c5
)

// Status describes the latest fencing of a node.
type Status struct {
	Refusal string `json:"refusal,omitempty"` // why ControlFence did nothing
	Running bool   `json:"running,omitempty"`
	Device  string `json:"device,omitempty"`  // the device that has confirmed the power-off
	Failure string `json:"failure,omitempty"` // with Device: the node was not switched on again
}
