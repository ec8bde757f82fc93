package health

import "slices"

// Guide is the page of the manual for one emergency, as a path in the source tree and below
// /usr/share/doc/clusd.
type Guide string

// The pages for emergencies.
const (
	GuideNodeLost   Guide = "docs/guides/node-lost.md"
	GuideQuorumLost Guide = "docs/guides/quorum-lost.md"
	GuideGroupStuck Guide = "docs/guides/group-stuck.md"
	GuideNoPrimary  Guide = "docs/guides/no-primary.md"
	GuideRestore    Guide = "docs/guides/restore.md"
)

var guides = map[Kind]Guide{ //nolint:exhaustive // the other kinds are no emergencies
	NodeDown:    GuideNodeLost,
	NoQuorum:    GuideQuorumLost,
	GroupFailed: GuideGroupStuck, GroupOffline: GuideGroupStuck, RepeatedFailures: GuideGroupStuck,
	CannotStop: GuideGroupStuck, MayRunElsewhere: GuideGroupStuck,
	NoPrimary:     GuideNoPrimary,
	StoreDisputed: GuideRestore,
}

// Guides returns the pages for the emergencies among some problems, each once. The page for a cause
// covers its consequences, except for a missing primary.
func Guides(problems []Problem) []Guide {
	var pages []Guide
	add := func(kind Kind) {
		if page, ok := guides[kind]; ok && !slices.Contains(pages, page) {
			pages = append(pages, page)
		}
	}
	for i := range problems {
		add(problems[i].Kind)
		if slices.ContainsFunc(problems[i].Explains, func(e Effect) bool { return e.Kind == NoPrimary }) {
			add(NoPrimary)
		}
	}
	return pages
}

// Hint returns the words that send a reader to the page.
func (g Guide) Hint() string { return "see the manual: " + string(g) }
