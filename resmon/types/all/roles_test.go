package all

import (
	"slices"
	"testing"

	"clusd/resmon/types"
)

// A database needs the type of roles, also on a node without OCF agents.
func TestRolesNeedNoAgents(t *testing.T) {
	r, err := New(Folders{})
	if err != nil {
		t.Fatal(err)
	}
	list, err := r.List(t.Context())
	if err != nil || !slices.ContainsFunc(list, func(i types.Info) bool { return i.Name == types.PromotionType }) {
		t.Errorf("the type of roles is not listed: %v", err)
	}
}
