package module

import (
	"context"
	"slices"
	"strings"
	"time"

	"clusd/clusdb/sd"
	"clusd/cmd/clusctl/internal/principal"
	"clusd/internal/api/access"
	"clusd/internal/api/names"
	"clusd/internal/cluster/accesslist"
	"clusd/internal/frontend/exit"
	"clusd/opnums/client"
)

// NameEntries returns the entries of an access list, with the names that the cluster or this machine
// knows.
func NameEntries(ctx context.Context, d *sd.Descriptor, accounts []access.Name) ([]access.Entry, error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second) // for all names together
	defer cancel()
	entries, err := accesslist.Entries(d, accounts)
	for i := range entries {
		if e := &entries[i]; e.Account == e.SID {
			e.Account = principal.Name(ctx, e.SID)
		}
	}
	return entries, err
}

// FindAccount returns the SID of the account that a script names. The cluster's own accounts may
// have the domain ".", or the name of the cluster or of a node. No other domain ever means them.
func FindAccount(ctx context.Context, c *client.Client, name string, accounts []access.Name) (string, error) {
	cluster, _, err := c.ClusterName()
	if err != nil {
		return "", err
	}
	nodes, err := c.Names(client.Nodes)
	if err != nil {
		return "", err
	}
	bare := name
	domain, user, qualified := strings.Cut(name, `\`)
	if qualified && slices.ContainsFunc(append(nodes, cluster, "."), func(own string) bool { return names.Equal(own, domain) }) {
		bare = user
	}
	var sid sd.SID
	if slices.ContainsFunc(accounts, func(a access.Name) bool { return strings.EqualFold(a.Name, bare) }) {
		sid, err = accesslist.Resolve(bare, accounts)
	} else {
		sid, err = principal.SID(ctx, name)
	}
	if err != nil {
		return "", exit.Errorf(exit.NotFound, "%w, or name an account of the cluster", err)
	}
	return sid.String(), nil
}
