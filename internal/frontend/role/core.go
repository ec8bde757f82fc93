package role

import (
	"errors"
	"slices"
	"strings"
	"time"

	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
)

// AddClusterAddresses gives the cluster's name further addresses, of which it needs one. It is safe
// to repeat.
func AddClusterAddresses(c *client.Client, addresses []string) error {
	const idleTimeout = time.Minute // the group of a new cluster may still be starting
	subnets, err := readSubnets(c)
	if err != nil {
		return err
	}
	all, err := c.Resources()
	if err != nil {
		return err
	}
	name, err := clusterName(c, all)
	if err != nil {
		return err
	}
	var added []string
	for _, text := range addresses {
		r, failed := staticAddress(text, subnets)
		if failed == nil && !slices.ContainsFunc(all, func(old client.ResourceInfo) bool { return old.Name == r.name }) {
			failed = create(c, &r, name.Group)
		}
		if failed != nil {
			return failed
		}
		added = append(added, r.name)
	}
	err = c.With(client.Resources, name.Name, func(o *client.Object) error {
		return o.WhenIdle(idleTimeout, func() error { return dependAlsoOn(o, added, all) })
	})
	if err != nil {
		return err
	}
	return c.With(client.Groups, name.Group, func(o *client.Object) error {
		if failed := o.WhenIdle(idleTimeout, func() error { return o.OnlineWith(client.OnlineOptions{}) }); !errors.Is(failed, client.Pending) {
			return failed
		}
		return nil
	})
}

// clusterName finds the core Network Name.
func clusterName(c *client.Client, all []client.ResourceInfo) (client.ResourceInfo, error) {
	for _, r := range all {
		if r.Type != "Network Name" {
			continue
		}
		core := false
		err := c.With(client.Resources, r.Name, func(o *client.Object) (failed error) {
			core, failed = o.Core()
			return failed
		})
		if core || err != nil {
			return r, err
		}
	}
	return client.ResourceInfo{}, errors.New("the cluster has no resource for its name")
}

func create(c *client.Client, r *resource, group string) (err error) {
	o := r.object(group)
	if o.Properties, err = ops.PlannedProperties(c, &o, r.settings); err != nil {
		return err
	}
	return ops.CreateObjects(c, o)
}

// dependAlsoOn makes a resource need one of its present providers, or one of added.
func dependAlsoOn(o *client.Object, added []string, all []client.ResourceInfo) error {
	ids, err := o.DependencyIDs()
	if err != nil {
		return err
	}
	var present []string
	for _, r := range all {
		if strings.Contains(ids, r.ID) {
			present = append(present, r.Name)
		}
	}
	missing := slices.DeleteFunc(slices.Clone(added), func(name string) bool { return contains(present, name) })
	if len(missing) == 0 {
		return nil
	}
	return o.DependOn([][]string{slices.Concat(present, missing)})
}
