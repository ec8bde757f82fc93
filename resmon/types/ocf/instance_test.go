package ocf

import (
	"context"
	"errors"
	"testing"

	"clusd/resmon/types"
)

// A change is reloaded only if all changed parameters are reloadable.
func TestReloadVerb(t *testing.T) {
	for _, c := range []struct {
		name, change string
		actions      []Action
		want         string
	}{
		{"reloadable", "port", []Action{{Name: "reload-agent"}, {Name: "reload"}}, "reload-agent"},
		{"not reloadable", "size", []Action{{Name: "reload-agent"}, {Name: "reload"}}, ""},
		{"before 1.1", "size", []Action{{Name: "reload"}}, "reload"},
		{"before 1.1, unique", "file", []Action{{Name: "reload"}}, ""},
		{"no action for it", "port", nil, ""},
		{"nothing", "", []Action{{Name: "reload-agent"}, {Name: "reload"}}, ""},
	} {
		a := Agent{Parameters: []Parameter{{Name: "port", Reloadable: true}, {Name: "size"}, {Name: "file", Unique: true}}, Actions: c.actions}
		old := types.Properties{"port": "1", "size": "1", "file": "1"}
		next := types.Properties{"port": "1", "size": "1", "file": "1"}
		if c.change != "" {
			next[c.change] = "2"
		}
		if got := a.reloadVerb(old, next); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}

// A queued action does not start while a Terminate is running.
func TestBarred(t *testing.T) {
	i := &instance{turn: make(chan struct{}, 1), forced: 1}
	err := i.exclusively(t.Context(), false, func(context.Context) error { return nil })
	if !errors.Is(err, errInterrupted) {
		t.Error(err)
	}
}
