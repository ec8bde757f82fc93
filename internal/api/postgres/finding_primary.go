package postgres

// The kinds of findings about slots and logons.
const (
	SlotLost      FindingKind = "slot-lost"      // a failover slot has not survived
	CatalogLocked FindingKind = "catalog-locked" // a lock keeps new sessions out
)
