package ops

import (
	"errors"

	"clusd/internal/api/bulk"
	"clusd/internal/api/control"
	"clusd/opnums/client"
)

// ErrNoRelations means that the server is Windows, or that a node runs an older clusd.
var ErrNoRelations = errors.New("needsClones and follows need a newer version of clusd on every node")

// SetRelations changes what a group or a clone needs on its node. It is safe to retry.
func SetRelations(c *client.Client, change bulk.Relations) error {
	return IfUnsupported(Call(c, control.SetRelations, change, new(int)), ErrNoRelations)
}

// CheckNotFollowed returns an error if followers keep a group from being deleted. Call it before the
// group is stopped for its deletion.
func CheckNotFollowed(c *client.Client, group string) error {
	var found []bulk.Problem
	switch err := Call(c, control.CheckObjects, bulk.CheckRequest{Deletions: []string{group}}, &found); {
	case len(found) > 0:
		return errors.New(found[0].Reason)
	case errors.Is(err, ErrNoBulk):
		return nil
	default:
		return err
	}
}
