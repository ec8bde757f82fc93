package admin

import (
	"slices"
	"sync"

	"clusd/internal/api/control"
	"clusd/internal/api/postgres"
	"clusd/opnums/win32"
)

// trySettings has the running servers of a database try the settings that a dry run has stored.
// After a real change they do that by themselves, and a client waits for their verdict.
func (s *Session) trySettings(name string) error {
	b, err := s.storedScope(name)
	if err != nil {
		return err
	}
	request := postgres.SettingsTrial{Parameters: b.values.list(postgres.PropParameters), Rules: b.values.list(postgres.PropAccessRules)}
	hosts := slices.DeleteFunc(b.hosts, func(h backupHost) bool { return h.instance == "" })
	ctx, cancel := s.limitedContext(surveyTimeout)
	defer cancel()
	verdicts := make([]postgres.SettingsVerdict, len(hosts))
	var wg sync.WaitGroup
	for i, h := range hosts {
		wg.Go(func() {
			if fault := s.askNode(ctx, h.ID, h.instance, postgres.Type, control.TryPostgreSQLSettings, request, &verdicts[i]); fault != "" {
				verdicts[i].Fault = fault
			}
		})
	}
	wg.Wait()
	for i, v := range verdicts {
		if v.Refused != "" {
			return refusef(win32.ErrInvalidState, "a setting would not work on %s: %s", hosts[i].Name, v.Refused)
		}
	}
	for i, v := range verdicts {
		if v.Fault != "" && v.Fault != faultTooOld(postgres.Type) { // an earlier release tries only stored settings
			return refusef(win32.ErrInvalidState, "the server on %s could not try the settings: %s", hosts[i].Name, v.Fault)
		}
	}
	return nil
}
