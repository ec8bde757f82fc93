package store

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"regexp"
	"time"

	"clusd/internal/api/location"
)

// Inspect returns the flaws of a store, as this node sees it. It changes nothing, and uses a child
// process and a connection of its own.
func (o *Opener) Inspect(ctx context.Context, cluster string, encoded []byte) (flaws []location.Flaw, err error) {
	r, err := o.open(ctx, cluster, encoded)
	if err != nil {
		return nil, err
	}
	defer r.Close() //nolint:errcheck // it cannot fail
	b, err := r.call(ctx, operationTimeout, request{Op: opInspect}, nil)
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal(b, &flaws)
	return flaws, err
}

// inspect carries out opInspect.
func (w *worker) inspect(ctx context.Context) ([]byte, error) {
	flaws, err := w.medium.flaws(ctx)
	if err != nil {
		return nil, err
	}
	return json.Marshal(append(flaws, w.names.flaws(ctx)...))
}

// accountTimeout limits the request for the properties of an Azure account.
const accountTimeout = 3 * time.Second

// geoRedundant matches the names of Azure's kinds of account that have a replica in another region.
var geoRedundant = regexp.MustCompile(`^[A-Za-z0-9]{1,20}_(RA)?GZ?RS$`)

// flaws reports versions of the blob, and a replica of the account. Neither is serious, because the
// store goes back only if somebody deletes a version or fails the account over.
func (b *blob) flaws(ctx context.Context) (list []location.Flaw, err error) {
	o, err := b.service.do(ctx, http.MethodGet, b.name, version{}, nil)
	if err != nil && !errors.Is(err, errMissing) {
		return nil, err
	}
	// An object of a bucket whose versioning is suspended has the version "null".
	if id := o.header.Get("X-Amz-Version-Id"); id != "" && id != "null" || o.header.Get("X-Ms-Version-Id") != "" {
		list = append(list, location.Flaw{
			Cause:  "the server keeps a version of each write, and deleting the newest one would roll the witness back",
			Remedy: "turn versioning off, or use a bucket or account without it",
		})
	}
	if b.service.location.Kind != location.Azure {
		return list, nil
	}
	ctx, cancel := context.WithTimeout(ctx, accountTimeout)
	defer cancel()
	// Get Account Information. A server may lack or deny it, which is no flaw.
	account, _ := b.service.send(ctx, http.MethodGet, b.service.base+"?restype=account&comp=properties", version{}, nil)
	if sku := account.header.Get("X-Ms-Sku-Name"); geoRedundant.MatchString(sku) {
		list = append(list, location.Flaw{
			Cause:  "the storage account is " + sku + ", and its failover to the other region would roll the witness back",
			Remedy: "change the redundancy of the account to LRS or ZRS",
		})
	}
	return list, nil
}
