package compat

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"clusd/clusdb/sd"
	"clusd/cmd/clusctl/internal/principal"
	"clusd/internal/frontend/exit"
	"clusd/opnums/client"
)

// permission is one entry of the security format: ACCOUNT,grant|deny|set,MASK or ACCOUNT,revoke.
type permission struct {
	account string
	mode    string // in lower case
	letters string // of R, C and F, in upper case
}

// The access masks of the letters for read, change and full control.
var (
	shareMasks   = map[rune]sd.Mask{'R': 0x1200a9, 'C': 0x1301bf, 'F': 0x1f01ff}
	clusterMasks = map[rune]sd.Mask{'R': sd.ClusterRead, 'C': sd.ClusterAll, 'F': sd.ClusterAll}
)

func parsePermissions(value string) (list []permission, err error) {
	fields := strings.Split(value, ",")
	next := func() (field string) {
		if len(fields) > 0 {
			field, fields = strings.TrimSpace(fields[0]), fields[1:]
		}
		return field
	}
	for len(fields) > 0 {
		p := permission{account: next(), mode: strings.ToLower(next())}
		valid := p.mode == "revoke"
		if p.mode == "grant" || p.mode == "deny" || p.mode == "set" {
			p.letters = strings.ToUpper(next())
			valid = p.letters != "" && strings.Trim(p.letters, "RCF") == ""
		}
		if !valid || p.account == "" {
			return nil, exit.Usagef("The format security takes ACCOUNT,grant|deny|set,R|C|F or ACCOUNT,revoke, not %q.", value)
		}
		list = append(list, p)
	}
	return list, nil
}

// changePermissions applies permissions to the security descriptor in old, which may be nil or
// empty, and returns the new value for p. cluster selects the access masks of the cluster itself.
func changePermissions(ctx context.Context, p, old *client.Property, permissions []permission, cluster bool) ([]byte, error) {
	if kind := p.Kind(); kind != "binary" && kind != formatSecurity {
		return nil, exit.Usagef("%s does not hold a security descriptor.", p.Name)
	}
	d := &sd.Descriptor{Owner: sd.Administrators, Group: sd.Administrators}
	if old != nil && len(old.Data) > 0 {
		var err error
		if d, err = sd.Parse(old.Data); err != nil {
			return nil, fmt.Errorf("failed to read the permissions in %s: %w", p.Name, err)
		}
	}
	if d.DACL == nil {
		d.DACL = &sd.ACL{}
	}
	masks := shareMasks
	if cluster {
		masks = clusterMasks
	}
	for _, entry := range permissions {
		sid, err := accountSID(ctx, entry.account)
		if err != nil {
			return nil, err
		}
		var mask sd.Mask
		for _, letter := range entry.letters {
			mask |= masks[letter]
		}
		d.DACL.ACEs = changeEntries(d.DACL.ACEs, sid, entry.mode, mask)
	}
	return d.Marshal()
}

// changeEntries changes one account's entries, with the modes of Windows' SetEntriesInAcl. grant
// and deny add to the account's entry of that type. set replaces all its entries. revoke removes
// those that allow access. Entries that deny access come first.
func changeEntries(aces []sd.ACE, sid sd.SID, mode string, mask sd.Mask) []sd.ACE {
	kind := sd.Allow
	if mode == "deny" {
		kind = sd.Deny
	}
	aces = slices.DeleteFunc(aces, func(a sd.ACE) bool {
		replaced := a.SID == sid && (a.Type == kind || mode == "set" && a.Type == sd.Deny)
		if replaced && mode != "set" && a.Flags&sd.InheritOnly == 0 {
			mask |= a.Mask
		}
		return replaced
	})
	entry := sd.ACE{Type: kind, Mask: mask, SID: sid}
	switch mode {
	case "revoke":
		return aces
	case "deny":
		return slices.Insert(aces, 0, entry)
	}
	return append(aces, entry)
}

// accountSID is principal.SID with the exit codes of cluster.exe.
func accountSID(ctx context.Context, account string) (sd.SID, error) {
	const noneMapped = 1332 // ERROR_NONE_MAPPED
	sid, err := principal.SID(ctx, account)
	switch {
	case errors.Is(err, principal.ErrUnknown):
		return "", failf(noneMapped, "%v", err)
	case err != nil:
		return "", exit.With(exit.Usage, err)
	}
	return sid, nil
}
