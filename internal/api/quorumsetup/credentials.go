package quorumsetup

import (
	"fmt"
	"strings"

	"clusd/internal/api/location"
)

// WithCredentials adds an account and a secret, as a user has typed them, to a parsed address. The
// secret is a password, a key or a shared access signature. No error quotes it.
func WithCredentials(l location.Location, account, secret string) (location.Location, error) {
	switch {
	case l.Kind != location.Azure:
		l.User = account
	case account != "" && !strings.EqualFold(account, l.User):
		return l, fmt.Errorf("the URL belongs to the account %s: name no other one", l.User)
	}
	if l.Kind != location.SMB { // only a password can begin or end with a space
		secret = strings.TrimSpace(secret)
	}
	if l.Kind == location.Azure && strings.Contains(secret, "&") { // base64 has no such character
		l.Token = location.Secret(secret)
	} else {
		l.Key = location.Secret(secret)
	}
	return l, l.Check()
}
