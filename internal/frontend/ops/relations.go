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
