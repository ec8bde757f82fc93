package manifest

import (
	"context"
	"errors"
	"slices"

	"clusd/cmd/clusctl/internal/exit"
	"clusd/internal/api/bulk"
	"clusd/internal/api/control"
	"clusd/opnums/client"
)

// maxBatchGroups limits the groups of one batch. Smaller plans use smaller batches, so that every
// worker's node gets some of the groups.
const maxBatchGroups = 50

// createInBatches creates the new groups of a large plan with their new resources and properties,
// many in one transaction. It returns the remaining steps. The steps of a batch that fails remain
// too: they either succeed one by one, or report the cause.
func (a *Applier) createInBatches(ctx context.Context, steps []Step, p *progress) []Step {
	steps = slices.Clone(steps)
	var groups [][]Step
	for part := range chunksByGroup(steps) {
		if first := part[0].creates; first != nil && first.Class == bulk.ClassGroup {
			groups = append(groups, part)
		}
	}
	size := min(maxBatchGroups, len(groups)/workers)
	for worker := 0; size > 1 && len(groups) > 0 && ctx.Err() == nil; worker++ {
		var request bulk.CreateRequest
		var covered []*Step
		for n := 0; n < size && len(groups) > 0 && len(request.Objects) < bulk.MaxObjects/2; n, groups = n+1, groups[1:] {
			for i := range groups[0] {
				s := &groups[0][i]
				if s.creates != nil {
					request.Objects = append(request.Objects, *s.creates)
				}
				if s.creates != nil || s.initializes {
					covered = append(covered, s)
				}
			}
		}
		uncertain := false // a response was lost, so the server may have created the objects
		err := a.Connect(ctx, worker, func(c *client.Client) error {
			failed := callBulk(c, control.CreateObjects, request, new(int))
			uncertain = uncertain || client.Unready(failed)
			return failed
		})
		for _, s := range covered {
			if s.uncertain = uncertain; err == nil {
				s.do = nil
				p.advance()
			}
		}
		if errors.Is(err, errNoBulk) || exit.Code(err) == exit.NoServer {
			break
		}
	}
	return slices.DeleteFunc(steps, func(s Step) bool { return s.do == nil })
}
