package agent

import (
	"context"
	"encoding/json"
	"strings"

	"clusd/internal/api/postgres"
	"clusd/resmon/types"
)

// answerSettingsTrial implements control.TryPostgreSQLSettings.
func (i *instance) answerSettingsTrial(ctx context.Context, in []byte) ([]byte, uint32) {
	var asked postgres.SettingsTrial
	if json.Unmarshal(in, &asked) != nil {
		return nil, statusBadParameter
	}
	var verdict postgres.SettingsVerdict
	if s := i.current(); s != nil {
		refused, err := s.trySettings(ctx, asked)
		verdict.Refused = strings.Join(refused, "; ")
		if err != nil {
			verdict.Fault = err.Error()
		}
	}
	out, _ := json.Marshal(verdict) //nolint:errchkjson // all fields can be encoded
	return out, 0
}

// trySettings returns the complaints that runTrials would have about other properties. It changes
// nothing. A server that does not run has none.
func (s *supervisor) trySettings(ctx context.Context, asked postgres.SettingsTrial) (complaints []string, err error) {
	now, last := s.situation.Load(), s.review.Load()
	if !s.canTry(now, last) {
		return nil, nil
	}
	c := *s.latest.Load()
	lists := types.Properties{postgres.PropParameters: asked.Parameters, postgres.PropAccessRules: asked.Rules}
	if c.parameters, err = parseList(lists, postgres.PropParameters, postgres.ParseParameter); err != nil {
		return nil, err
	}
	if c.rules, err = parseList(lists, postgres.PropAccessRules, postgres.ParseAccessRule); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.lifetime, cancel)()
	r := s.reviewBesideServer(ctx, propose(s.dir, &c, len(now.View.Peers), last.accepted), now, last)
	if r.failure != nil {
		return nil, r.failure
	}
	return r.complaints(), nil
}
