package application

import (
	"slices"

	"clusd/internal/api/names"
	"clusd/internal/api/reason"
	"clusd/opnums/win32"
)

// MaxLimit is the most incidents that a client may ask for.
const MaxLimit = 4096

// maxNameBytes is more than any name has. A question's name is compared with that of each incident.
const maxNameBytes = 1024

// Check refuses a question of a client that would cost too much.
func (q *Question) Check() error {
	if q.Limit < 0 || q.Limit > MaxLimit {
		return reason.Errorf(win32.ErrInvalidParameter, "the limit is %d; allowed: 1 to %d", q.Limit, MaxLimit)
	}
	if len(q.Application) > maxNameBytes {
		return reason.Errorf(win32.ErrInvalidName, "the name of the application has more than %d bytes", maxNameBytes)
	}
	return nil
}

// ListRequest asks for one application, or for a page of all.
type ListRequest struct {
	Name  string `json:"name,omitempty"`  // an ID or a name; empty for all
	After string `json:"after,omitempty"` // the Next of the previous page
}

// Page is a part of the list of applications.
type Page struct {
	Applications []Application `json:"applications"`
	Next         string        `json:"next,omitempty"` // empty on the last page
}

// Find returns the application with an ID or a name, in any letter case. A group and a clone may have
// the same name, so an ID comes first. A missing application is win32.ErrGroupNotFound.
func Find(list []Application, name string) (*Application, error) {
	var named []*Application
	for i := range list {
		a := &list[i]
		if names.Equal(a.ID, name) {
			return a, nil
		}
		if names.Equal(a.Name, name) {
			named = append(named, a)
		}
	}
	switch len(named) {
	case 0:
		return nil, notFound(list, name)
	case 1:
		return named[0], nil
	}
	return nil, reason.Errorf(win32.ErrInvalidParameter, "a group and a clone are named %q: use the ID %s or %s", name, named[0].ID, named[1].ID)
}

func notFound(list []Application, name string) error {
	for i := range list {
		a := &list[i]
		isGroup := slices.ContainsFunc(a.Groups, func(g Group) bool { return names.Equal(g.Name, name) })
		isClone := slices.ContainsFunc(a.Clones, func(clone string) bool { return names.Equal(clone, name) })
		if isGroup || isClone {
			return reason.Errorf(win32.ErrGroupNotFound, "%q is no application, but a part of %q", name, a.Name)
		}
	}
	return reason.Errorf(win32.ErrGroupNotFound, "there is no application %.256q", name)
}
