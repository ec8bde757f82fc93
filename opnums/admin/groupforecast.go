package admin

import (
	"clusd/failover"
	"clusd/failover/engine"
	"clusd/internal/api/control"
)

// ForecastGroups predicts the joint effect of one request for each of some groups. The reply to each
// request has the ID of its group.
func (s *Session) ForecastGroups(r *failover.Request, ids []string) (*failover.Forecast, error) {
	q := struct {
		Kind   string         `json:"kind"`
		Event  failover.Event `json:"event"`
		Groups []string       `json:"groups"`
	}{control.AskWhatIf, failover.Event{Kind: failover.EventRequest, Request: r}, ids}
	answer := engine.Answer{Forecast: &failover.Forecast{}}
	err := s.askForClient(q, &answer)
	return answer.Forecast, err
}
