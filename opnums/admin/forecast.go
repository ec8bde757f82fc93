package admin

import (
	"cmp"
	"errors"

	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/failover/engine"
	"clusd/failover/query"
	"clusd/internal/api/control"
	"clusd/opnums/property"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

// Ask sends a question about past decisions to the engine. It decodes an engine.Answer into answer.
func (s *Session) Ask(q query.Question, answer any) error { return s.askForClient(q, answer) }

// Forecast predicts the effects of other settings, and then of an event, which may be nil.
func (s *Session) Forecast(set []query.Setting, event *failover.Event) (*failover.Forecast, error) {
	q := struct {
		Kind  string          `json:"kind"`
		Set   []query.Setting `json:"set,omitempty"`
		Event *failover.Event `json:"event,omitempty"`
	}{control.AskWhatIf, set, event}
	var answer engine.Answer
	err := s.askForClient(q, &answer)
	return cmp.Or(answer.Forecast, &failover.Forecast{}), err
}

func (s *Session) askForClient(question, answer any) error {
	if err := s.requireRead(); err != nil {
		return err
	}
	err := s.askInto(question, answer)
	if errors.Is(err, engine.ErrQuestion) {
		return refusef(win32.ErrInvalidParameter, "%.300s", err.Error())
	}
	return err
}

// Suppose validates common properties of an object, and converts them to the settings of a forecast.
func (s *Session) Suppose(o Object, list []proplist.Property) (set []query.Setting, err error) {
	target := &ControlRequest{Target: o}
	if err = s.requireControl(target, false); err != nil {
		return nil, err
	}
	var valid []property.Assignment
	err = s.View(func(tx *registry.Tx) (failed error) {
		x := controlOp{Session: s, target: o, tx: tx, in: proplist.Append(nil, list), class: o.Class}
		if x.entry, failed = s.controlTarget(tx, target, true); failed != nil {
			return failed
		}
		_, valid, failed = x.checked(property.Common)
		return failed
	})
	container := ""
	if o.Class != 0 {
		container = o.Class.Container()
	}
	for _, a := range valid {
		set = append(set, query.Setting{Object: container, ID: o.ID, Name: a.Name, Type: uint32(a.Type), Data: a.Data})
	}
	return set, err
}
