package health

import "clusd/internal/api/restypes"

// AgentUse lists the resources and clones of an OCF agent.
type AgentUse struct {
	Type       string
	Promotable bool     // one of them is a promotable clone
	Users      []string // their names, sorted
}

// judgeAgents reports the agents that are refused or untested. One that serves Pacemaker alone has
// no possible owners, and its group says so.
func (a *assessment) judgeAgents() {
	for _, use := range a.Agents {
		text := use.Type + " of " + quoteSome(use.Users)
		if row := restypes.Find(use.Type); row.Status == restypes.Refused && !row.PacemakerOnly {
			a.add(AgentRefused, a.cluster(), "refused agent: "+text, row.Note, "replace it, because clusd only keeps it running")
		} else if restypes.Warning(use.Type, use.Promotable) != "" {
			a.add(AgentUntested, a.cluster(), "untested agent: "+text, "it has not run with its real service in clusd", "try its failovers before you rely on it")
		}
	}
}
