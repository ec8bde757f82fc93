package migration

// The properties in the input of a client's move or stop.
const (
	// ActionProperty says how virtual machines stop ([MS-CMRP] 3.1.4.2.130 and 3.1.4.2.131).
	ActionProperty = "Virtual Machine"
	// OwnActionProperty is known only to clusd. Beside an action that loses the memory, it says that
	// each guest stops as its own properties say. Other servers apply that action.
	OwnActionProperty = "Use OfflineAction"
)
