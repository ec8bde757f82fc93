package client

import (
	"fmt"

	"github.com/oiweiwei/go-msrpc/midl/uuid"

	"clusd/internal/api/forecast"
)

// WithinDryRun calls fn while the client's requests act on a dry run that the connected node has
// begun. Meanwhile Do does not turn to another node, which might carry the requests out.
func (c *Client) WithinDryRun(id string, fn func() error) error {
	object, err := uuid.Parse(id)
	if err != nil || object.TimeLow != forecast.IDPrefix {
		return fmt.Errorf("%q is not the ID of a dry run", id)
	}
	c.dryRun = object
	defer func() { c.dryRun = nil }()
	return fn()
}

// InDryRun reports whether the client's requests act on a dry run.
func (c *Client) InDryRun() bool { return c.dryRun != nil }
