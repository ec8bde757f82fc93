package module

import (
	"fmt"
	"slices"
	"time"

	"clusd/internal/api/names"
	"clusd/internal/frontend/ops"
	"clusd/internal/frontend/role"
	"clusd/opnums/client"
)

// AddAddresses gives a new cluster its addresses after the first.
func AddAddresses(c *client.Client, r *struct{ Addresses []string }) (any, error) {
	err := awaitNetworks(c)
	if err == nil {
		err = role.AddClusterAddresses(c, r.Addresses)
	}
	if err != nil {
		err = fmt.Errorf("the cluster runs, but lacks an address: %w; then run the command again", err)
	}
	return nil, err
}

// awaitNetworks gives a node that has just joined the time to report its networks.
func awaitNetworks(c *client.Client) error {
	const limit, pause = 30 * time.Second, 100 * time.Millisecond
	silent, err := c.Names(client.Nodes)
	for end := time.Now().Add(limit); err == nil && len(silent) > 0 && time.Now().Before(end); time.Sleep(pause) {
		var interfaces [][]string
		interfaces, err = ops.Rows(c, client.Interfaces, "Node")
		for _, row := range interfaces {
			silent = slices.DeleteFunc(silent, func(node string) bool { return names.Equal(node, row[2]) })
		}
	}
	return err
}
