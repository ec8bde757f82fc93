package httpapi

import "clusd/internal/api/clones"

func (s *Server) cloneRoutes() []route {
	return []route{
		reads("GET /clones", "listClones", listClones).within(s.questions),
		changes("POST /clones/{id}/online", "onlineClone", setCloneState(clones.BringOnline)),
		changes("POST /clones/{id}/offline", "offlineClone", setCloneState(clones.TakeOffline)),
	}
}

func listClones(c *call) (any, error) {
	list, err := c.Clones()
	for i := range list {
		list[i].Stored = nil // the resource of each instance has the properties
	}
	return list, err
}

func setCloneState(verb clones.Verb) handler {
	return func(c *call) (any, error) {
		name := c.r.PathValue("id")
		c.mention(name)
		return pending, c.ChangeClone(clones.Change{Verb: verb, Name: name})
	}
}
