package compat

import (
	"context"
	"syscall"
)

// lookupAccount asks Windows for the SID of an account.
func lookupAccount(_ context.Context, name string) (string, error) {
	sid, _, _, err := syscall.LookupSID("", name)
	if err != nil {
		return "", err
	}
	return sid.String()
}
