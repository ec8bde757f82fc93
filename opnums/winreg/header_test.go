package winreg

import (
	"testing"

	"clusd/clusdb/sd"
	"clusd/msrpc/auth"
)

// An administrator can open a key with every right that winnt.h defines for keys, except the one
// that needs a privilege.
func TestAccessMasksOfHeader(t *testing.T) {
	const synchronize, standardRightsAll = 0x100000, 0x1f0000
	s := newSession(auth.SIDAdministrators)
	for _, access := range []sd.Mask{
		sd.KeyRead, sd.KeyWrite, sd.KeyAllAccess, sd.KeyNotify, sd.KeyCreateLink, sd.KeyRead | 0x100, sd.KeyRead | 0x200,
		sd.KeyRead | synchronize, sd.KeyAllAccess | standardRightsAll,
		sd.MaximumAllowed, sd.GenericRead, sd.GenericWrite, sd.GenericExecute, sd.GenericAll,
	} {
		if _, status := s.tryOpen(t, serviceParameters, access); status != 0 {
			t.Errorf("access %#x: %v", uint32(access), status)
		}
	}
}
