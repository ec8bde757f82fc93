package report

import "time"

// WindowsRequest describes the client for a check of the set-up for Windows' tools. Both fields are
// optional.
type WindowsRequest struct {
	Tools int       `json:"tools,omitempty"` // the year of the Windows Server whose tools the client has
	Time  time.Time `json:"time,omitzero"`   // by the caller's clock
}
