package directory

import (
	"errors"
	"fmt"
	"strings"

	"github.com/go-ldap/ldap/v3"
)

// DeleteTombstone deletes what remains of a name in DNS whose last record has been removed. Samba
// keeps that object with its permissions, so no other account could register the name. Other
// controllers are left alone, because their name servers learn of the removal from the object.
func (c *Conn) DeleteTombstone(name, zone string) error {
	root, err := c.read("", "vendorName")
	if err != nil || !strings.Contains(root.GetEqualFoldAttributeValue("vendorName"), "Samba") {
		return err
	}
	dn := fmt.Sprintf("DC=%s,DC=%s,CN=MicrosoftDNS,DC=DomainDnsZones,%s",
		ldap.EscapeDN(strings.TrimSuffix(name, "."+zone)), ldap.EscapeDN(strings.TrimSuffix(zone, ".")), c.base)
	if _, err = c.find(dn, ldap.ScopeBaseObject, "(dNSTombstoned=TRUE)", "objectClass"); err == nil {
		err = explain(c.ldap.Del(&ldap.DelRequest{DN: dn}))
	}
	if err != nil && !errors.Is(err, ErrNotFound) {
		return fmt.Errorf("delete %s: %w", dn, err)
	}
	return nil
}
