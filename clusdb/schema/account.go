package schema

import (
	"errors"

	"clusd/clusdb/registry"
)

// The read-only private properties of a network name that show its account in a domain. The status
// is stored whenever one of the others is.
const (
	ValAccountGUID       = "ObjectGUID"
	ValAccountController = "CreatingDC"
	ValAccountStatus     = "StatusKerberos"
)

// The read-only private properties of a network name that show its last registration in DNS.
const (
	ValDNSStatus  = "StatusDNS"
	ValDNSUpdated = "LastDNSUpdateTime"
)

// ForgetAccount removes the properties that show an account from a resource, if it has them.
func ForgetAccount(tx *registry.Tx, resource string) error {
	key, err := tx.OpenKey(registry.Root, KeyResources+`\`+resource+`\`+KeyParameters)
	if err == nil {
		_, err = tx.Value(key, ValAccountStatus)
	}
	if errors.Is(err, registry.ErrNotFound) {
		return nil
	} else if err != nil {
		return err
	}
	for _, name := range []string{ValAccountGUID, ValAccountController, ValAccountStatus} {
		if err = tx.DeleteValue(key, name); err != nil && !errors.Is(err, registry.ErrNotFound) {
			return err
		}
	}
	return nil
}
