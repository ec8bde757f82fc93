package httpapi

import (
	"clusd/clusdb/quorum"
	"clusd/clusdb/schema"
	"clusd/internal/api/health"
	"clusd/opnums/admin"
)

func quorumRoutes() []route {
	return []route{
		reads("GET /quorum", "getQuorum", getQuorum),
		changesObject(schema.ClassNode, "PUT /nodes/{id}/vote", "setVote", setVote).withBody().withDryRun(),
		reads("GET /quorum/witness", "getWitness", getWitness).tagged(witnessTag),
		changes("PUT /quorum/witness", "setWitness", setWitness).withBody().tagged(witnessTag).detached().withDryRun(),
		changes("DELETE /quorum/witness", "removeWitness", removeWitness).tagged(witnessTag).detached().withDryRun().
			withQuery("keepResource"),
	}
}

// tally is the part that the schemas Quorum and QuorumForecast share.
type tally struct {
	Voters []voter `json:"voters"`
	Votes  int     `json:"votes"`
	Needed int     `json:"needed"`
}

type voter struct {
	Name     string `json:"name"`
	Kind     string `json:"kind"`
	Up       bool   `json:"up"`
	Vote     bool   `json:"vote"`
	Assigned bool   `json:"assigned"`

	Store   string `json:"store,omitempty"`
	Problem string `json:"problem,omitempty"`
}

// quorumInfo is the schema Quorum.
type quorumInfo struct {
	tally
	outlook
}

// quorumForecast is the schema QuorumForecast.
type quorumForecast struct {
	tally
	NextFailure string `json:"nextFailure"`
}

func newTally(q quorum.Quorum) tally {
	t := tally{Voters: []voter{}, Needed: q.Need()}
	for _, v := range q.Votes {
		one := voter{Name: v.Name, Kind: "node", Up: v.Up, Vote: v.Votes, Assigned: v.Weight}
		if v.Witness {
			one.Kind = "witness"
		}
		if t.Voters = append(t.Voters, one); v.Votes {
			t.Votes++
		}
	}
	return t
}

// predictMembership answers the dry run of a change that leads to other votes.
func (c *call) predictMembership(change func() error, after quorum.Quorum) (*membershipForecast, error) {
	f, err := c.DryRun(change)
	if err != nil {
		return nil, err
	}
	f.KeepsQuorum = after.Has()
	return &membershipForecast{f, &quorumForecast{newTally(after), after.NextFailure()}}, nil
}

func getQuorum(c *call) (any, error) {
	facts, err := c.Health()
	if err != nil {
		return nil, err
	}
	r := health.Assess(facts)
	q, err := c.Votes()
	info := quorumInfo{newTally(q), outlook{r.NextFailure, r.Survives}}
	for i, v := range q.Votes {
		if v.Store {
			w := c.s.cfg.DB.WitnessStatus()
			info.Voters[i].Store, info.Voters[i].Problem = w.Name, w.Problem
		}
	}
	return info, err
}

func setVote(c *call, node admin.Named) (any, error) {
	var in struct{ Enabled *bool }
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	if in.Enabled == nil {
		return nil, invalid("the body needs the field enabled")
	}
	set := func() error { return c.SetVote(node.Object, *in.Enabled) }
	if !c.rehearsal {
		err := set()
		c.warnings = append(c.warnings, c.Warnings()...)
		return nil, err
	}
	votes, err := c.VotesWithWeight(numberOf(node), *in.Enabled)
	if err != nil {
		return nil, err
	}
	return c.predictMembership(set, votes)
}
