package admin

import (
	"slices"
	"strings"
	"time"

	"clusd/internal/api/location"
	"clusd/opnums/win32"
)

// checkExpiry rejects credentials that have ended.
func checkExpiry(l location.Location, now time.Time) error {
	if err := l.CheckExpiry(now); err != nil {
		return refusef(win32.ErrInvalidParameter, "cannot use %s as the witness: %v", l, err)
	}
	return nil
}

// inspect returns the flaws of a store and its credentials. It rejects a store with a serious flaw,
// unless that is the witness already: the credentials of that one must stay renewable.
func (s *Session) inspect(l location.Location) ([]location.Flaw, error) {
	_, present, err := s.presentWitness()
	if err != nil {
		return nil, err
	}
	flaws, err := s.db.InspectWitness(s.ctx, l.Encode())
	if err != nil {
		return nil, witnessError(l, nil, err)
	}
	var serious []string
	for _, f := range flaws {
		if f.Serious {
			serious = append(serious, f.String())
		}
	}
	if serious != nil && !l.SameStore(present) {
		return nil, refusef(win32.ErrNotQuorumCapable, "cannot use %s as the witness: %s", l, strings.Join(serious, "; "))
	}
	return slices.Concat(l.CredentialFlaws(s.db.Now()), flaws), nil
}
