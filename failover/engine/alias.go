package engine

import (
	"clusd/clusdb/registry"
	"clusd/failover"
)

// Question is the input of Ask.
//
// Deprecated: use query.Question.
type Question struct {
	Kind  string          `json:"kind"`
	Group string          `json:"group,omitempty"`
	Limit int             `json:"limit,omitempty"`
	Event *failover.Event `json:"event,omitempty"`
	Set   []Setting       `json:"set,omitempty"`
}

// Setting is a hypothetical property value in a whatif question.
//
// Deprecated: use query.Setting.
type Setting struct {
	Object string             `json:"object"`
	ID     string             `json:"id,omitempty"`
	Name   string             `json:"name"`
	Type   registry.ValueType `json:"type"`
	Data   []byte             `json:"data,omitempty"`
}
