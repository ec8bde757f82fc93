package module

import (
	"clusd/internal/api/topology"
	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
)

func affinityRules(c *client.Client, _ *client.Object) (any, error) {
	config, err := ops.Topology(c)
	if err != nil {
		return nil, err
	}
	return config.Rules, nil
}

// faultDomain is a fault domain with its neighbours in the tree.
type faultDomain struct {
	topology.Domain
	ParentID string
	Children []string
}

func faultDomains(c *client.Client, _ *client.Object) (any, error) {
	config, err := ops.Topology(c)
	if err != nil {
		return nil, err
	}
	list := make([]faultDomain, len(config.Domains))
	for i, d := range config.Domains {
		list[i].Domain = d
		if parent := config.Domain(d.Parent); parent != nil {
			list[i].ParentID = parent.ID
		}
		for _, child := range config.Children(&d) {
			list[i].Children = append(list[i].Children, child.Name)
		}
	}
	return list, nil
}
