package postgres

import "strings"

// This file names the parts of the address for readers. It is an ordinary group, which an attribute
// places.

// ReadersRequest is the input of control.AddDatabaseReaders.
type ReadersRequest struct {
	Name    string `json:"name"`    // of the clone
	Address string `json:"address"` // ADDRESS/PREFIX
}

// ReadersName returns the name of the group that holds the address for readers.
func ReadersName(clone string) string { return clone + "-readers" }

// ReadersAttribute returns the node attribute that an instance has while readers can use it.
func ReadersAttribute(clone string) string { return "readers-" + strings.ToLower(clone) }

// The values of that attribute.
const (
	ReadsOnStandby = "standby"
	ReadsOnPrimary = "primary"
)
