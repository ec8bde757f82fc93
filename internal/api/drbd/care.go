package drbd

// GrowRequest is the input of control.GrowDisk.
type GrowRequest struct {
	Name string `json:"name"`
	Size uint64 `json:"size,omitempty"` // in bytes; by default all that the smaller device holds
}

// GrowResult is the output of control.GrowDisk.
type GrowResult struct {
	Name         string `json:"name"`
	Size         uint64 `json:"size"`
	PreviousSize uint64 `json:"previousSize"` // equal to Size if an earlier request has raised that
}

// RepairRequest is the input of control.RepairDisk.
type RepairRequest struct {
	Name string `json:"name"`
	Node string `json:"node"` // it has the copy to keep
}
