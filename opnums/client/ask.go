package client

import (
	"encoding/json"
	"fmt"
	"math"
	"time"

	"clusd/failover/query"
)

// The types of a question are shared with the server.
type (
	// Question asks about failover decisions. Only clusd answers questions.
	Question = query.Question
	// Setting is a hypothetical property value in a whatif question.
	Setting = query.Setting
	// Event is a hypothetical event in a whatif question.
	Event = query.Event
	// WhatRequest is a hypothetical client request in a whatif question.
	WhatRequest = query.Request
)

// Suppose puts properties of an object into a question.
func (o *Object) Suppose(props []Property) ([]Setting, error) {
	id := o.Name
	if o.Class.id != 0 {
		var err error
		if id, err = o.ID(); err != nil {
			return nil, err
		}
	}
	var list []Setting
	for _, p := range props {
		if p.Private {
			return nil, fmt.Errorf("%s is the type's own property: what it does, only the type knows", p.Name)
		}
		s := Setting{Object: o.Class.key, ID: id, Name: p.Name, Data: p.Data}
		for _, t := range registryTypes {
			if t.syntax == p.Syntax {
				s.Type = t.reg
			}
		}
		list = append(list, s)
	}
	return list, nil
}

// Answer is what comes back; only the fields of the question's kind are set.
type Answer struct {
	Owner     uint32              `json:"owner"`
	State     uint32              `json:"state"`
	Why       []Decision          `json:"why"`
	Resources map[string]Decision `json:"resources"`
	Failed    map[string]Failure  `json:"failed,omitempty"` // of the group's resources
	Waits     string              `json:"waits,omitempty"`  // why the group does not start yet
	History   []struct {
		Time   time.Time `json:"time"`
		Action Action    `json:"action"`
	} `json:"history"`
	Unsuspendable map[string]string `json:"unsuspendable,omitempty" yaml:"unsuspendable,omitempty"` // by group id: a resource that cannot be suspended
	Forecast      *struct {
		Actions []Action             `json:"actions"`
		Moves   map[string][2]uint32 `json:"moves"`
		States  map[string]uint32    `json:"states"`
	} `json:"forecast"`
}

// Failure says why a resource has failed, and when it is tried again; 0: it is not.
type Failure struct {
	Code  Status        `json:"code"`
	Text  string        `json:"text"`
	Again time.Duration `json:"again"`
}

func (f Failure) String() string {
	s := f.Text
	if s == "" {
		s = f.Code.Name()
	}
	if f.Again > 0 {
		s += fmt.Sprintf(", tried again within %.0f min", math.Ceil(f.Again.Minutes()))
	}
	return s
}

// Remarks say of nodes what their states do not.
type Remarks struct {
	Problems []string `json:"problems"`
	Notes    []string `json:"notes"` // what is well as long as nothing worse happens
}

// Remarks asks for them; a server that has none gives none.
func (c *Client) Remarks() (r Remarks, err error) {
	err = c.question(&Question{Kind: "remarks"}, &r)
	if s, ok := lastStatus(err); ok && (s == invalidFunction || s == invalidParameter) {
		err = nil
	}
	return r, err
}

// Decision is something that was decided, and why.
type Decision struct {
	What   string `json:"what"`
	Reason Reason `json:"reason"`
}

// Action is a decision of the history.
type Action struct {
	Kind     string `json:"kind"`
	Resource string `json:"resource"`
	Group    string `json:"group"`
	Node     uint32 `json:"node"`
	Text     string `json:"text"`
	Reason   Reason `json:"reason"`
	Move     *struct {
		From uint32 `json:"from"`
		To   uint32 `json:"to"`
		Kind string `json:"kind"`
	} `json:"move"`
}

// Reason names the rule that was followed, what brought it up, and what else was considered.
type Reason struct {
	Rule       string `json:"rule"`
	Cause      string `json:"cause"`
	Considered string `json:"considered"`
}

func (r Reason) String() string {
	s := r.Rule
	if r.Cause != "" {
		s += ", because " + r.Cause
	}
	if r.Considered != "" {
		s += " (" + r.Considered + ")"
	}
	return s
}

// Ask asks clusd a question. A server that is not clusd's gives an error that says so.
func (c *Client) Ask(q *Question) (*Answer, error) {
	a := &Answer{}
	return a, c.question(q, a)
}

func (c *Client) question(q, answer any) error {
	const ask = 0x200401
	in, err := json.Marshal(q)
	if err != nil {
		return err
	}
	b, err := c.Cluster().Control(ask, in)
	if err == invalidFunction { //nolint:errorlint // as Control returns it
		return fmt.Errorf("this server does not answer such questions, only clusd does: %w", err)
	}
	if err != nil {
		return err
	}
	if err := json.Unmarshal(b, answer); err != nil {
		return fmt.Errorf("answer of the server: %w", err)
	}
	return nil
}

// NodeLog is the latest part of the log of one node.
type NodeLog struct {
	Node    string                       `json:"node"`
	Process int                          `json:"process"`
	Log     []map[string]json.RawMessage `json:"log"` // lines, the oldest first, as fields
}

// Log asks the node that the client talks to for its log of the last minutes; 0: all that it keeps.
func (c *Client) Log(minutes float64) (*NodeLog, error) {
	l := &NodeLog{}
	return l, c.question(map[string]any{"kind": "log", "minutes": minutes}, l)
}
