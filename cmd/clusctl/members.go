package main

import (
	"strings"

	"clusd/internal/api/bulk"
	"clusd/internal/api/control"
	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
)

// This file reads a group with the stored properties of its resources, in one call.

const physicalDisk = "Physical Disk"

// readGroup returns an empty group if the named one has just been deleted.
func readGroup(c *client.Client, name string) (*bulk.Group, error) {
	var listing bulk.Listing
	err := ops.Call(c, control.ListObjects, bulk.ListRequest{Groups: []string{name}}, &listing)
	if err != nil || len(listing.Groups) == 0 {
		return &bulk.Group{Name: name}, err
	}
	return &listing.Groups[0], nil
}

// eachOfType calls do for each resource of a type.
func eachOfType(c *client.Client, kind string, do func(*bulk.Group, *bulk.Resource)) error {
	all, err := c.Resources()
	if err != nil {
		return err
	}
	for _, info := range all {
		if !strings.EqualFold(info.Type, kind) {
			continue
		}
		group, failed := readGroup(c, info.Group)
		if failed != nil {
			return failed
		}
		for i := range group.Resources {
			if group.Resources[i].ID == info.ID {
				do(group, &group.Resources[i])
			}
		}
	}
	return nil
}

// privateText returns a private property of a resource, or "" if it is not stored.
func privateText(r *bulk.Resource, name string) string {
	for _, p := range r.Stored {
		if p.Private && strings.EqualFold(p.Name, name) {
			return (&client.Property{Syntax: p.Syntax, Data: p.Data}).Text()
		}
	}
	return ""
}

// addressesIn returns the IP addresses of a group.
func addressesIn(group *bulk.Group) (addresses []string) {
	for i := range group.Resources {
		r := &group.Resources[i]
		isAddress := strings.EqualFold(r.Type, "IP Address") || strings.EqualFold(r.Type, "IPv6 Address")
		if address := privateText(r, "Address"); isAddress && address != "" {
			addresses = append(addresses, address)
		}
	}
	return addresses
}

// dependsOn reports whether a resource depends directly on another.
func dependsOn(r, provider *bulk.Resource) bool { return strings.Contains(r.Dependencies, provider.ID) }
