package httpapi

import (
	"cmp"
	"strings"
	"time"

	"clusd/clusdb/quorum"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/location"
	"clusd/internal/api/quorumsetup"
	"clusd/internal/frontend/httpapi/state"
	"clusd/opnums/admin"
	"clusd/opnums/client"
)

// witnessInfo is the schema Witness.
type witnessInfo struct {
	Kind     string    `json:"kind"`
	Location string    `json:"location,omitempty"`
	Account  string    `json:"account,omitempty"`
	Healthy  bool      `json:"healthy"`
	Problem  string    `json:"problem,omitempty"`
	Expires  time.Time `json:"expires,omitzero"`
	*witnessResult
}

// witnessResult is the schema WitnessResult.
type witnessResult struct {
	Resource string         `json:"resource,omitempty"`
	Vote     bool           `json:"vote"`
	Timing   string         `json:"timing,omitempty"`
	Nodes    []witnessProbe `json:"nodes"`
	Flaws    []witnessFlaw  `json:"flaws"`
}

type witnessProbe struct {
	Node           string  `json:"node"`
	LatencySeconds float64 `json:"latencySeconds"`
	Error          string  `json:"error,omitempty"`
}

type witnessFlaw struct {
	Text    string `json:"text"`
	Serious bool   `json:"serious"`
}

// newWitness is the schema NewWitness.
type newWitness struct {
	Kind, Location, Account, Resource string
	Secret                            location.Secret
	AdjustTiming                      bool
}

var (
	witnessKinds = map[location.Kind]string{
		location.Directory: "share", location.SMB: "share", location.Disk: "disk", location.Azure: "cloud", location.S3: "cloud",
	}
	witnessParsers = map[string]func(string) (location.Location, error){
		"share": location.ParseShare, "disk": location.ParseDisk, "cloud": location.ParseCloud,
	}
)

func witnessTag(_ *call, tx *registry.Tx) (string, error) {
	store, err := state.TreeTag(tx, schema.KeyQuorum)
	if err != nil {
		return "", err
	}
	machine, err := admin.WitnessMachine(tx)
	if err != nil {
		return "", err
	}
	return state.ValueTag([]any{store, machine})
}

func newWitnessResult(r quorumsetup.Result) *witnessResult {
	out := &witnessResult{r.Resource, r.Votes, r.Timing, []witnessProbe{}, []witnessFlaw{}}
	for _, p := range r.Nodes {
		out.Nodes = append(out.Nodes, witnessProbe{p.Node, p.Latency.Seconds(), p.Error})
	}
	for _, f := range r.Flaws {
		out.Flaws = append(out.Flaws, witnessFlaw{f.String(), f.Serious})
	}
	return out
}

func newWitnessInfo(w *admin.Witness) *witnessInfo {
	info := &witnessInfo{
		Kind: cmp.Or(witnessKinds[w.Kind], "none"), Location: w.Store, Account: w.Account,
		Healthy: w.Healthy, Problem: w.Problem, Expires: w.Expires,
		witnessResult: newWitnessResult(quorumsetup.Result{Resource: w.Resource, Votes: w.Votes, Nodes: w.Nodes, Flaws: w.Flaws}),
	}
	if w.Machine != "" {
		info.Kind, info.Location = "machine", w.Machine
	}
	return info
}

func getWitness(c *call) (any, error) {
	w, err := c.Witness()
	return newWitnessInfo(&w), err
}

func setWitness(c *call) (any, error) {
	var in newWitness
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	if in.Resource != "" {
		return c.setWitnessResource(in)
	}
	parse := witnessParsers[strings.ToLower(in.Kind)]
	if parse == nil {
		return nil, invalid("kind takes share, disk or cloud, not %.40q; a witness machine needs POST /join-tokens", in.Kind)
	}
	l, err := parse(in.Location)
	if err != nil {
		return nil, invalid("location: %.300s", err.Error())
	}
	c.mention(l.String())
	if l, err = quorumsetup.WithCredentials(l, in.Account, string(in.Secret)); err != nil {
		return nil, invalid("account and secret: %.300s", err.Error())
	}
	result, err := c.SetWitness(quorumsetup.Request{
		Type: l.ResourceType(), Properties: l.Properties(), AdjustTiming: in.AdjustTiming, DryRun: c.rehearsal,
	})
	if result.TooSlow {
		return nil, invalid("%s: repeat the request with adjustTiming to set that", result.Timing)
	}
	c.warnings = append(c.warnings, c.Warnings()...)
	return newWitnessResult(result), err
}

func (c *call) setWitnessResource(in newWitness) (any, error) {
	if in != (newWitness{Resource: in.Resource}) {
		return nil, invalid("the field resource excludes all other fields")
	}
	r, err := c.find(schema.ClassResource, in.Resource)
	if err != nil {
		return nil, err
	}
	set := func() error { return c.SetQuorum(r.Object, "", client.WithWitness) }
	if c.rehearsal {
		return newWitnessResult(quorumsetup.Result{Resource: r.Name}), c.Rehearse(set)
	}
	if err = set(); err != nil {
		return nil, err
	}
	c.warnings = append(c.warnings, c.Warnings()...)
	w, _ := c.Witness() // the change is made, even if it cannot be read back
	return newWitnessInfo(&w).witnessResult, nil
}

func removeWitness(c *call) (any, error) {
	keep, err := c.flag("keepResource")
	if err != nil {
		return nil, err
	}
	remove := func() error { return c.RemoveWitness(keep) }
	if !c.rehearsal {
		return c.removal(quorum.WitnessNode, remove())
	}
	votes, err := c.VotesWithout(quorum.WitnessNode)
	if err != nil {
		return nil, err
	}
	return c.predictMembership(remove, votes)
}
