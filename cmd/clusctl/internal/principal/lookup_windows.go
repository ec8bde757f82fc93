package principal

import (
	"context"
	"syscall"
)

// lookupSID asks Windows for the SID of an account.
func lookupSID(_ context.Context, name string) (string, error) {
	sid, _, _, err := syscall.LookupSID("", name)
	if err != nil {
		return "", err
	}
	return sid.String()
}

// lookupName asks Windows for the name of an account.
func lookupName(_ context.Context, text string) (string, error) {
	sid, err := syscall.StringToSid(text)
	if err != nil {
		return "", err
	}
	account, domain, _, err := sid.LookupAccount("")
	if domain != "" {
		account = domain + `\` + account
	}
	return account, err
}
