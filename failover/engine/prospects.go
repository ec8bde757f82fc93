package engine

import (
	"clusd/failover"
	"clusd/internal/api/drbd"
	"clusd/internal/api/postgres"
)

// prospect reads from the attributes of a node what becomes of its instance of a clone.
func prospect(attributes map[string]string, clone string) failover.Prospect {
	if r := drbd.DecodeReport(attributes[drbd.ReportAttribute(clone)]); r != nil && r.Settles() {
		return failover.ProspectBusy
	}
	switch r := postgres.DecodeReport(attributes[postgres.ReportAttribute(clone)]); {
	case r == nil:
	case r.State == postgres.Starting:
		return failover.ProspectBusy
	case r.State == postgres.Empty, r.State == postgres.Copying, r.State == postgres.Rewinding:
		return failover.ProspectEmpty
	}
	return ""
}
