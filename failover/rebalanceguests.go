package failover

import (
	"strings"

	"clusd/internal/api/migration"
)

// guestsOfConvoy returns the worst kind of move among the running guests of some groups, and a
// sentence about each guest. Both are empty if there is none.
func (s *State) guestsOfConvoy(groups []string) (worst migration.Kind, text string) {
	var sentences []string
	for _, g := range groups {
		kinds := map[string]migration.Kind{}
		for _, r := range s.runningGuests(g) {
			kinds[r], _ = s.bestKind(r, migration.Best)
		}
		kind, sentence := (&twoRuns{without: s}).describeGuests(g, kinds)
		if sentence == "" {
			continue
		}
		if worst == migration.Best || worst == migration.Live || kind == migration.None {
			worst = kind
		}
		sentences = append(sentences, sentence)
	}
	return worst, strings.Join(sentences, "; ")
}
