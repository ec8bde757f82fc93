package admin

import (
	"clusd/internal/api/restypes"
	"clusd/opnums/win32"
)

// checkNewOfType refuses a type that no new resource outside a clone may have.
func (s *Session) checkNewOfType(typeName string) error {
	if facts := restypes.Find(typeName); facts.OnlyClone {
		return refusef(win32.ErrInvalidParameter,
			"a resource of type %s runs only as an instance of a clone: use %s, or declare a clone of this type", facts.Type, facts.CreatedBy)
	}
	return s.checkAgent(typeName)
}

// checkAgent refuses a new resource or clone of an OCF agent that clusd cannot run faithfully.
// Stored ones are not checked, and a stored clone still gets an instance on a new node.
func (s *Session) checkAgent(typeName string) error {
	if !restypes.IsAgent(typeName) {
		return nil
	}
	why := restypes.Refusal(typeName)
	if why == "" {
		info, _ := s.engine.FindType(typeName) // this node need not have the agent
		why = info.Refusal
	}
	if why != "" {
		return refusef(win32.ErrInvalidParameter, "%s", why)
	}
	return nil
}
