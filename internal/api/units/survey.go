package units

// MaxSurveyed limits the names in a SurveyRequest.
const MaxSurveyed = 100

// SurveyRequest is the input of control.SurveyUnits.
type SurveyRequest struct {
	Names []string `json:"names"` // with their suffixes
}

// Survey is what systemd on one node says about some units.
type Survey struct {
	Found map[string]State `json:"found,omitempty"` // by the requested name
	Fault string           `json:"fault,omitempty"` // why some are missing
}

// State is the state of a service on one node.
type State struct {
	Main       string   `json:"main"`                 // the real name of the unit
	Units      []string `json:"units,omitempty"`      // as in PropertyUnits
	Running    []string `json:"running,omitempty"`    // those of its units that are active
	Dependents []string `json:"dependents,omitempty"` // the other running units that its stop takes down
}
