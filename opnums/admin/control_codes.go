package admin

import "clusd/internal/api/control"

// Control codes that only clusd has. The package internal/api/control describes them.
const (
	ControlAsk             = control.Ask
	ControlSetLocked       = control.SetLocked
	ControlClearQuarantine = control.ClearQuarantine
	ControlCancelDrain     = control.CancelDrain
	ControlExplainCommon   = control.ExplainCommon
	ControlExplainPrivate  = control.ExplainPrivate
	ControlReadOutput      = control.ReadOutput
	ControlExplainType     = control.ExplainType
	ControlSetMaintenance  = control.SetMaintenance
	ControlListMaintenance = control.ListMaintenance
	ControlBeginBackup     = control.BeginBackup
	ControlReadBackup      = control.ReadBackup
	ControlEndBackup       = control.EndBackup
	ControlListRecipients  = control.ListRecipients
	ControlAddRecipient    = control.AddRecipient
	ControlRemoveRecipient = control.RemoveRecipient
)
