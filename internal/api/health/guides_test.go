package health

import (
	"os"
	"slices"
	"strings"
	"testing"
)

func TestGuides(t *testing.T) {
	got := Guides([]Problem{
		{Kind: NodeDown, Explains: []Effect{{Kind: GroupOffline}, {Kind: NoPrimary}}},
		{Kind: NodeDown},
		{Kind: NodePaused},
		{Kind: CannotStop},
	})
	if want := []Guide{GuideNodeLost, GuideNoPrimary, GuideGroupStuck}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// Each page exists, and an alert names it.
func TestGuidesExist(t *testing.T) {
	const root = "../../../"
	rules, err := os.ReadFile(root + "packaging/monitoring/clusd.rules.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for _, page := range guides {
		if _, err = os.Stat(root + string(page)); err != nil || !strings.Contains(string(rules), string(page)) {
			t.Errorf("%s is missing, or no alert names it: %v", page, err)
		}
	}
}
