package admin

import (
	"clusd/clusdb/registry"
	"clusd/internal/api/restypes"
	"clusd/opnums/win32"
)

// checkOCFTimeouts refuses the timeouts of OCF actions while an older node would ignore them. values
// holds private properties of a resource of the given type, by folded name.
func (s *Session) checkOCFTimeouts(kind string, values map[string]registry.Value) error {
	if !restypes.IsAgent(kind) || s.db.AllKnow(registry.MaintenanceVersion) {
		return nil
	}
	for _, name := range []string{"OCF_START_TIMEOUT", "OCF_STOP_TIMEOUT", "OCF_MONITOR_TIMEOUT", "OCF_RELOAD_TIMEOUT"} {
		if _, set := values[registry.FoldName(name)]; set {
			return refusef(win32.ErrInvalidParameter, "property %s: older nodes would ignore it; upgrade all nodes first", name)
		}
	}
	return nil
}
