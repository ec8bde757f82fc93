package engine

import (
	"bytes"
	"errors"
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/internal/api/fileserver"
	"clusd/resmon"
)

// fileServerInput returns the input of an action. A File Server learns which shares start after it,
// and a File Share whether its server stops after it. Samba then listens only while it has its
// shares. A client's input never reaches these two types.
func (x *executor) fileServerInput(a failover.Action, r *resmon.Resource) []byte {
	isServer := strings.EqualFold(r.Type, fileserver.Type)
	isShare := strings.EqualFold(r.Type, fileserver.ShareType)
	if !isServer && !isShare {
		return a.Input
	}
	var input string
	err := x.e.read(func(tx *registry.Tx) (failed error) {
		switch {
		case isServer && a.Kind == failover.ActionOnline:
			input, failed = startingShares(tx, a)
		case isShare && a.Kind == failover.ActionOffline:
			input, failed = x.stoppingServer(tx, r)
		}
		return failed
	})
	if err != nil {
		x.e.log.Error().Err(err).Str("resource", r.ID).Msg("failed to read the plan for a file server and its shares")
	}
	return []byte(input)
}

// startingShares returns the IDs of the shares that wait for a server's start, separated by spaces.
func startingShares(tx *registry.Tx, server failover.Action) (string, error) {
	var pending []string
	for v, err := range tx.Volatiles(resourcesAt) {
		if err != nil {
			return "", err
		}
		if !bytes.Contains(v.Data, []byte(server.Group)) { // this spares decoding all other records
			continue
		}
		var l failover.ResourceLive
		if err = decode(v.Name, v.Data, &l); err != nil {
			return "", err
		}
		if l.State == failover.ResourceOnlinePending {
			pending = append(pending, strings.TrimPrefix(v.Name, resourcesAt))
		}
	}
	var shares []string
	for _, id := range pending {
		p, providers, err := Provider(tx, id)
		if errors.Is(err, registry.ErrNotFound) {
			continue
		}
		if err != nil {
			return "", err
		}
		if strings.EqualFold(p.Type, fileserver.ShareType) && slices.Contains(slices.Concat(providers...), server.Resource) {
			shares = append(shares, id)
		}
	}
	return strings.Join(shares, " "), nil
}

// stoppingServer returns fileserver.ServerStops if the server of a share is about to stop.
func (x *executor) stoppingServer(tx *registry.Tx, share *resmon.Resource) (string, error) {
	for _, p := range share.Providers {
		if !strings.EqualFold(p.Type, fileserver.Type) {
			continue
		}
		l, err := x.e.ViewResource(tx, p.ID)
		if err != nil {
			return "", err
		}
		if l != nil && (l.State == failover.ResourceOfflinePending || l.State == failover.ResourceFailed) {
			return fileserver.ServerStops, nil
		}
	}
	return "", nil
}
