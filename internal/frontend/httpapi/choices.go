package httpapi

import (
	"clusd/internal/api/choices"
	"clusd/opnums/admin"
)

// choiceRoutes returns the lists that the nodes supply for a new resource.
func choiceRoutes() []route {
	return []route{
		choiceRoute("GET /choices/units", "listUnitChoices", (*admin.Session).UnitChoices),
		choiceRoute("GET /choices/guests", "listGuestChoices", (*admin.Session).GuestChoices),
		choiceRoute("GET /choices/blank-disks", "listBlankDiskChoices", (*admin.Session).BlankDiskChoices),
	}
}

func choiceRoute(pattern, name string, ask func(*admin.Session) (choices.List, error)) route {
	slots := make(chan struct{}, maxSurveys)
	handle := func(c *call) (list any, err error) {
		// A silent node must not hold up the account's other requests.
		if err = c.leaveTurn(); err != nil {
			return nil, err
		}
		err = c.holding(slots, func() (failed error) {
			list, failed = ask(c.Session)
			return failed
		})
		return list, err
	}
	return route{pattern: pattern, name: name, need: admin.LevelAll, handle: handle, unaudited: true}
}
