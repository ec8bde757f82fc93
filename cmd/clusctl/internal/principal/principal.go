// Package principal converts between the names of Windows accounts and their SIDs. The cluster
// protocol has no method for that, so it asks the machine that runs clusctl.
package principal

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"clusd/clusdb/sd"
)

// ErrUnknown means that this machine cannot tell the SID of a name.
var ErrUnknown = errors.New("failed to look up the account")

// wellKnown has the accounts that are the same on every machine ([MS-DTYP] 2.4.2.4).
var wellKnown = map[string]string{
	"S-1-1-0":      `Everyone`,
	"S-1-5-2":      `NT AUTHORITY\NETWORK`,
	"S-1-5-11":     `NT AUTHORITY\Authenticated Users`,
	"S-1-5-18":     `NT AUTHORITY\SYSTEM`,
	"S-1-5-20":     `NT AUTHORITY\NETWORK SERVICE`,
	"S-1-5-32-544": `BUILTIN\Administrators`,
	"S-1-5-32-545": `BUILTIN\Users`,
	"S-1-5-32-546": `BUILTIN\Guests`,
	"S-1-5-32-551": `BUILTIN\Backup Operators`,
}

// SID returns the SID of an account, which is a SID, a well-known name, or a name that this machine
// can look up.
func SID(ctx context.Context, account string) (sd.SID, error) {
	for sid, name := range wellKnown {
		if strings.EqualFold(account, name) || strings.EqualFold(account, name[strings.IndexByte(name, '\\')+1:]) {
			return sd.ParseSID(sid)
		}
	}
	sid := strings.ToUpper(account)
	if !strings.HasPrefix(sid, "S-1-") {
		var err error
		if sid, err = lookupSID(ctx, account); err != nil {
			return "", fmt.Errorf("%w %q: %s; give its SID instead", ErrUnknown, account, err.Error())
		}
	}
	return sd.ParseSID(sid)
}

// Name returns the name of an account, or its SID if this machine cannot look that up.
func Name(ctx context.Context, sid string) string {
	if name, ok := wellKnown[sid]; ok {
		return name
	}
	if name, err := lookupName(ctx, sid); err == nil && name != "" {
		return name
	}
	return sid
}
