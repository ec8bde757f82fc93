package task

import (
	"cmp"
	"maps"
	"slices"
	"sync"

	"clusd/internal/api/postgres"
)

// Findings holds at most one finding of each kind. Any goroutine may use it. Each change costs a
// write to the cluster database, so a detail must not hold a figure that keeps changing.
type Findings struct {
	mu     sync.Mutex // guards byKind
	byKind map[postgres.FindingKind]postgres.Finding
}

// Set replaces the finding of a kind. An empty detail removes it.
func (f *Findings) Set(kind postgres.FindingKind, detail, advice string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if detail == "" {
		delete(f.byKind, kind)
		return
	}
	if f.byKind == nil {
		f.byKind = make(map[postgres.FindingKind]postgres.Finding)
	}
	f.byKind[kind] = postgres.Finding{Kind: kind, Detail: detail, Advice: advice}
}

// List returns the findings, sorted by kind.
func (f *Findings) List() []postgres.Finding {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.SortedFunc(maps.Values(f.byKind), func(a, b postgres.Finding) int { return cmp.Compare(a.Kind, b.Kind) })
}

// HasFinding reports whether a list has a finding of a kind.
func HasFinding(list []postgres.Finding, kind postgres.FindingKind) bool {
	return slices.ContainsFunc(list, func(f postgres.Finding) bool { return f.Kind == kind })
}
