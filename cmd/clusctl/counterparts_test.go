package main

import (
	"strings"
	"testing"
)

func TestCounterparts(t *testing.T) {
	for typed, meant := range counterparts {
		root := newApp().root()
		if cmd, _, err := root.Find(strings.Fields(meant)); err != nil || cmd.CommandPath() != "clusctl "+meant {
			t.Errorf("%q is no command", meant)
		}
		for _, rest := range []string{" name", " name --wait"} {
			root.SetArgs(strings.Fields(typed + rest)[1:])
			if err := root.Execute(); err == nil || !strings.Contains(err.Error(), "did you mean clusctl "+meant+"?") {
				t.Errorf("%s: %v", typed+rest, err)
			}
		}
	}
}
