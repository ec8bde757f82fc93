package httpapi

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"clusd/failover/query"
	"clusd/internal/frontend/diagnosis"
	"clusd/internal/frontend/httpapi/state"
	"clusd/opnums/admin"
	"clusd/opnums/client"
)

const (
	maxProblems  = 100
	maxExplained = 20 // groups whose problem includes the reason

	overviewMaxAge = time.Second // while no object changes
	// unsuspendableMaxAge is longer, because that question reads every running resource.
	unsuspendableMaxAge = 10 * time.Second
)

// overview is the schema Overview.
type overview struct {
	Cluster  string    `json:"cluster"`
	Node     string    `json:"node"`
	Program  string    `json:"program,omitempty"`
	Well     bool      `json:"well"`
	Problems []problem `json:"problems"`
	Notes    []string  `json:"notes"`
	outlook
}

// outlook says which loss the cluster survives next.
type outlook struct {
	NextFailure string               `json:"nextFailure"`
	Survives    []diagnosis.Survival `json:"survives"`
}

type problem struct {
	Text   string   `json:"text"`
	Advice string   `json:"advice,omitempty"`
	Class  string   `json:"class,omitempty"`
	ID     string   `json:"id,omitempty"`
	Name   string   `json:"name,omitempty"`
	Action string   `json:"action,omitempty"`
	Output []string `json:"output,omitempty"`
}

// overviewCache shares the latest overview among all clients.
type overviewCache struct {
	mu      sync.Mutex // guards the following; held while an overview is made
	of      *state.Snapshot
	made    time.Time
	encoded []byte

	unsuspendable     map[string]string // resource names by group ID
	unsuspendableRead time.Time
}

func getOverview(c *call) (any, error) {
	now, err := c.s.state.Current(c.Session)
	if err != nil {
		return nil, err
	}
	encoded, err := c.s.overview.get(c, now)
	return json.RawMessage(slices.Clip(encoded)), err
}

// get returns the encoded overview for a snapshot. The caller must not modify it.
func (cache *overviewCache) get(c *call, now *state.Snapshot) ([]byte, error) {
	cache.mu.Lock()
	defer cache.mu.Unlock()
	if cache.of == now && time.Since(cache.made) < overviewMaxAge {
		return cache.encoded, nil
	}
	if time.Since(cache.unsuspendableRead) > unsuspendableMaxAge {
		var answer client.Answer
		if err := c.ask(query.Question{Kind: "unsuspendable"}, &answer); err != nil {
			return nil, err
		}
		cache.unsuspendable, cache.unsuspendableRead = answer.Unsuspendable, time.Now()
	}
	o, err := c.newOverview(now, cache.unsuspendable)
	if err != nil {
		return nil, err
	}
	encoded, err := json.Marshal(o)
	if err == nil {
		cache.of, cache.made, cache.encoded = now, time.Now(), encoded
	}
	return encoded, err
}

func (c *call) newOverview(now *state.Snapshot, unsuspendable map[string]string) (*overview, error) {
	var remarks client.Remarks
	err := c.ask(query.Question{Kind: "remarks"}, &remarks)
	if err != nil {
		return nil, err
	}
	o := &overview{
		Cluster: now.Cluster.Name, Node: now.Cluster.Node, Program: remarks.Program,
		Problems: []problem{}, Notes: append([]string{}, remarks.Notes...),
	}
	// Nodes and networks come first, because their failure often causes the others.
	o.addMachines(now)
	for _, text := range remarks.Problems {
		o.Problems = append(o.Problems, problem{Text: text})
	}
	if err = c.addGroups(o, now); err != nil {
		return nil, err
	}
	o.addMaintenance(now)
	if more := len(o.Problems) - maxProblems; more > 0 {
		o.Problems = append(o.Problems[:maxProblems], problem{Text: fmt.Sprintf("and %d more", more)})
	}
	o.Well = len(o.Problems) == 0
	byName := map[string]string{}
	for id, resource := range unsuspendable {
		if g := now.Groups.Get(id); g != nil {
			byName[g.Name] = resource
		}
	}
	if len(byName) > 0 {
		o.Notes = append(o.Notes, diagnosis.UnsuspendableNote(byName))
	}
	votes, err := c.quorum(now)
	o.outlook = votes.outlook
	return o, err
}

// add adds a problem if the state of an object is unhealthy, and returns it.
func (o *overview) add(class *client.Class, id, name, now string) *problem {
	advice := diagnosis.Advice(class, name, now)
	if advice == "" {
		return nil
	}
	o.Problems = append(o.Problems, problem{
		Text: fmt.Sprintf("%s %q is %s", class.Noun, name, now), Advice: advice, Class: class.Noun, ID: id, Name: name,
	})
	return &o.Problems[len(o.Problems)-1]
}

func (o *overview) addMachines(now *state.Snapshot) {
	for n := range now.Nodes.All() {
		if p := o.add(client.Nodes, n.ID, n.Name, n.State); p != nil && n.State == "Paused" {
			p.Action = "resume"
		}
	}
	for n := range now.Networks.All() {
		o.add(client.Networks, n.ID, n.Name, n.State)
	}
	for i := range now.Interfaces.All() {
		o.add(client.Interfaces, i.ID, i.Name, i.State)
	}
}

func (c *call) addGroups(o *overview, now *state.Snapshot) error {
	explained := 0
	for g := range now.Groups.All() {
		if !isLacking(now, g) {
			continue
		}
		p := o.add(client.Groups, g.ID, g.Name, g.State)
		p.Action = "online"
		if explained++; explained > maxExplained {
			continue
		}
		x, err := c.explain(now, g.ID, g.Name)
		if code, _ := admin.StatusOf(err); client.Gone(client.Status(code)) {
			continue // deleted since the snapshot
		}
		if err != nil {
			return err
		}
		if why := x.Trouble(); why != "" {
			p.Text += ": " + why
		}
		for _, m := range x.Failed() {
			p.Output = append(p.Output, m.Failure.Output...)
		}
	}
	return nil
}

// isLacking reports whether a group runs less than it should.
func isLacking(now *state.Snapshot, g *state.Group) bool {
	switch g.State {
	case "Offline":
		return g.Wanted && len(g.Resources) > 0
	case "PartialOnline":
		return slices.ContainsFunc(g.Resources, func(id string) bool {
			r := now.Resources.Get(id)
			return r != nil && (r.State == "Failed" || r.Wanted && r.State != "Online")
		})
	}
	return g.State == "Failed"
}

// addMaintenance counts maintenance mode as a problem, because it is easy to forget.
func (o *overview) addMaintenance(now *state.Snapshot) {
	add := func(class *client.Class, id, name string) {
		o.Problems = append(o.Problems, problem{
			Text:   fmt.Sprintf("%s %q is in maintenance mode, so it is not checked or restarted", class.Noun, name),
			Advice: "end the mode when the work is done", Class: class.Noun, ID: id, Name: name, Action: "end-maintenance",
		})
	}
	if now.Cluster.Maintenance {
		add(client.Clusters, "", now.Cluster.Name)
	}
	for g := range now.Groups.All() {
		if g.Maintenance {
			add(client.Groups, g.ID, g.Name)
		}
	}
	for r := range now.Resources.All() {
		if r.Maintenance {
			add(client.Resources, r.ID, r.Name)
		}
	}
}

// quorumInfo is the schema Quorum.
type quorumInfo struct {
	Voters []voter `json:"voters"`
	Votes  int     `json:"votes"`
	Needed int     `json:"needed"`
	outlook
}

type voter struct {
	Name string `json:"name"`
	Kind string `json:"kind"`
	Up   bool   `json:"up"`
	Vote bool   `json:"vote"`

	Store   string `json:"store,omitempty"`
	Problem string `json:"problem,omitempty"`
}

func getQuorum(c *call) (any, error) {
	now, err := c.s.state.Current(c.Session)
	if err != nil {
		return nil, err
	}
	return c.quorum(now)
}

func (c *call) quorum(now *state.Snapshot) (quorumInfo, error) {
	q, err := c.s.cfg.DB.Quorum()
	info := quorumInfo{Voters: []voter{}, Needed: q.Need(), outlook: outlook{Survives: []diagnosis.Survival{}}}
	for _, v := range q.Votes {
		one := voter{Name: v.Name, Kind: "node", Up: v.Up, Vote: v.Votes}
		if v.Witness {
			one.Kind = "witness"
		}
		if v.Store {
			w := c.s.cfg.DB.WitnessStatus()
			one.Store, one.Problem = w.Name, w.Problem
		}
		if info.Voters = append(info.Voters, one); v.Votes {
			info.Votes++
		}
	}
	byState := map[string][]string{}
	for n := range now.Nodes.All() {
		byState[n.State] = append(byState[n.State], n.Name)
		if id, invalidID := strconv.ParseUint(n.ID, 10, 32); invalidID == nil && n.State != "Down" {
			info.Survives = append(info.Survives, diagnosis.Survival{Node: n.Name, OK: q.SurvivesDown(uint32(id))})
		}
	}
	info.NextFailure = diagnosis.NextFailure(info.Survives, byState["Up"], byState["Down"])
	return info, err
}
