package opnums

import "clusd/opnums/admin"

// Engine decides what happens to groups, resources and nodes.
//
// Deprecated: use admin.Engine.
type Engine = admin.Engine

// Control codes that only clusd has.
//
// Deprecated: use the constants of the same names in package admin.
const (
	ControlAsk             = admin.ControlAsk
	ControlSetLocked       = admin.ControlSetLocked
	ControlClearQuarantine = admin.ControlClearQuarantine
	ControlCancelDrain     = admin.ControlCancelDrain
)
