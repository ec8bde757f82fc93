package accounts

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
)

func TestLocalAccountNeedsNoDirectory(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	root, err := UserByID(ctx, 0)
	if err != nil || root.Name != "root" {
		t.Fatal(root, err)
	}
	if groups, err := root.Groups(ctx); err != nil || !slices.Contains(groups, root.GID) {
		t.Error(groups, err)
	}
}

func TestUnknownNames(t *testing.T) {
	for _, name := range []string{"", "0", " +0", "--help", "no such name"} {
		if u, err := UserByName(t.Context(), name); !errors.Is(err, ErrUnknown) {
			t.Errorf("user %q: %v, %v", name, u, err)
		}
		if g, err := GroupByName(t.Context(), name); !errors.Is(err, ErrUnknown) {
			t.Errorf("group %q: %v, %v", name, g, err)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("ann:*:70001:70002:Ann:/home/ann:/bin/sh\n")
	f.Add("staff:*:4294967296:ann\n")
	f.Fuzz(func(t *testing.T, line string) {
		if u, err := parseUser(line); err == nil && (u.Name == "" || !strings.HasPrefix(line, u.Name+":")) {
			t.Errorf("user %+v", u)
		}
		if g, err := parseGroup(line); err == nil && (g.Name == "" || !strings.HasPrefix(line, g.Name+":")) {
			t.Errorf("group %+v", g)
		}
	})
}
