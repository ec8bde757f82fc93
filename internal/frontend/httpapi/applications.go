package httpapi

import (
	"encoding/json"
	"errors"
	"slices"
	"sync"
	"time"

	"clusd/internal/api/application"
	"clusd/internal/api/health"
	"clusd/opnums/win32"
)

func (s *Server) applicationRoutes() []route {
	return []route{
		reads("GET /applications", "listApplications", listApplications),
		reads("GET /applications/{id}", "getApplication", getApplication),
		reads("GET /incidents", "listIncidents", listIncidents).withQuery("application", "since", "limit").within(s.questions),
	}
}

// applicationCache shares the latest list of applications among all clients. The list is made from the
// facts of the overview.
type applicationCache struct {
	mu     sync.Mutex // guards the following; held while a list is made
	facts  *health.Snapshot
	index  uint64 // of the database, because a recorded incident changes no object
	latest *applicationList
}

// applicationList is shared, and must not be modified.
type applicationList struct {
	all     []application.Application
	encoded func() ([]byte, error)
}

func (cache *applicationCache) get(c *call) (*applicationList, error) {
	cache.mu.Lock()
	defer cache.mu.Unlock()
	index := c.s.cfg.DB.Stable()
	now, err := c.s.state.Current(c.Session)
	if err != nil {
		return nil, err
	}
	facts, err := c.s.overview.currentFacts(c, now)
	if err != nil {
		return nil, err
	}
	if cache.facts == facts && cache.index == index {
		return cache.latest, nil
	}
	all, err := c.ApplicationsOf(facts)
	if err != nil {
		return nil, err
	}
	cache.facts, cache.index = facts, index
	cache.latest = &applicationList{all, sync.OnceValues(func() ([]byte, error) { return json.Marshal(all) })}
	return cache.latest, nil
}

func listApplications(c *call) (any, error) {
	list, err := c.s.applications.get(c)
	if err != nil {
		return nil, err
	}
	encoded, err := list.encoded()
	return json.RawMessage(slices.Clip(encoded)), err
}

func (c *call) findApplication(name string) (*application.Application, error) {
	list, err := c.s.applications.get(c)
	if err != nil {
		return nil, err
	}
	return application.Find(list.all, name)
}

func getApplication(c *call) (any, error) { return c.findApplication(c.r.PathValue("id")) }

// listIncidents refuses an application that has no incidents and does not exist, so that a typo does
// not look like a good record.
func listIncidents(c *call) (any, error) {
	query := c.r.URL.Query()
	limit, err := c.number("limit", application.DefaultLimit, 1, application.MaxLimit)
	if err != nil {
		return nil, err
	}
	since, err := parseMoment("since", query.Get("since"), time.Now())
	if err != nil {
		return nil, err
	}
	q := application.Question{Application: query.Get("application"), Since: since, Limit: limit}
	if err = q.Check(); err != nil {
		return nil, err
	}
	list, err := c.Incidents(q)
	if err != nil || len(list) > 0 || q.Application == "" {
		return list, err
	}
	if _, err = c.findApplication(q.Application); err != nil && !errors.Is(err, win32.ErrInvalidParameter) { // two may have the name
		return nil, err
	}
	return list, nil
}
