package admin

import (
	"encoding/json"
	"errors"
	"slices"

	"clusd/clusdb/registry"
	"clusd/internal/api/application"
	"clusd/opnums/win32"
)

// applicationPageBytes is the size at which a page of applications ends. A client accepts 16 MiB.
const applicationPageBytes = 8 << 20

// listApplications implements control.ListApplications.
func listApplications(s *Session, r application.ListRequest) (application.Page, error) {
	list, err := s.Applications()
	if err != nil {
		return application.Page{}, err
	}
	if r.Name == "" {
		return applicationPage(list, r.After, applicationPageBytes)
	}
	a, err := application.Find(list, r.Name)
	if err != nil {
		return application.Page{}, err
	}
	return application.Page{Applications: []application.Application{*a}}, nil
}

// applicationPage returns the applications after a position, up to the one that reaches maxBytes. The
// list must be in the order of Session.Applications. A position stays valid when the list changes.
func applicationPage(list []application.Application, after string, maxBytes int) (application.Page, error) {
	position := func(a *application.Application) string { return registry.FoldName(a.Name) + "\x00" + a.ID }
	list = slices.DeleteFunc(list, func(a application.Application) bool { return position(&a) <= after })
	size := 0
	for i := range list {
		if size >= maxBytes {
			return application.Page{Applications: list[:i], Next: position(&list[i-1])}, nil
		}
		encoded, err := json.Marshal(&list[i])
		if err != nil {
			return application.Page{}, err
		}
		size += len(encoded)
	}
	return application.Page{Applications: list}, nil
}

// listIncidents implements control.ListIncidents. An application without incidents must exist, so
// that a typo does not look like a good record.
func listIncidents(s *Session, q application.Question) ([]application.Incident, error) {
	if err := q.Check(); err != nil {
		return nil, err
	}
	if err := s.client.TakeTurn(); err != nil {
		return nil, err
	}
	list, err := s.Incidents(q)
	if err != nil || len(list) > 0 || q.Application == "" {
		return list, err
	}
	all, err := s.Applications()
	if err != nil {
		return nil, err
	}
	if _, err = application.Find(all, q.Application); errors.Is(err, win32.ErrGroupNotFound) {
		return nil, err
	}
	return list, nil
}
