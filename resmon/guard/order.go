package guard

import (
	"context"
	"errors"
	"sync"

	"google.golang.org/protobuf/encoding/protojson"

	"clusd/resmon/pb"
)

// dependentsFirst calls f for each entry once f has returned for the entries that depend on it.
// Independent entries run concurrently, as do all remaining ones when ctx ends.
func dependentsFirst(ctx context.Context, entries []Entry, f func(Entry) error) error {
	after := map[string][]string{}
	for id, providers := range providersOf(entries) {
		for _, p := range providers {
			after[p] = append(after[p], id)
		}
	}
	return inOrder(ctx, entries, after, f)
}

// providersFirst is dependentsFirst in the opposite order.
func providersFirst(ctx context.Context, entries []Entry, f func(Entry) error) error {
	return inOrder(ctx, entries, providersOf(entries), f)
}

// providersOf returns the IDs of the resources that each entry depends on.
func providersOf(entries []Entry) map[string][]string {
	providers := map[string][]string{}
	if len(entries) < 2 {
		return providers
	}
	for _, e := range entries {
		r := &pb.Resource{}
		_ = protojson.Unmarshal(e.Resource, r) // an unreadable entry has no providers
		for _, p := range r.GetProviders() {
			providers[e.ID] = append(providers[e.ID], p.GetId())
		}
	}
	return providers
}

func inOrder(ctx context.Context, entries []Entry, after map[string][]string, f func(Entry) error) error {
	done := map[string]chan struct{}{}
	for _, e := range entries {
		done[e.ID] = make(chan struct{})
	}
	errs := make([]error, len(entries))
	var wg sync.WaitGroup
	for i, e := range entries {
		wg.Go(func() {
			defer close(done[e.ID])
			for _, id := range after[e.ID] {
				if first, ok := done[id]; ok {
					select {
					case <-first:
					case <-ctx.Done():
					}
				}
			}
			errs[i] = f(e)
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}
