//go:build !windows

package compat

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"time"
)

// lookupAccount asks Samba's winbind for the SID of an account. The cluster protocol has no method
// for that.
func lookupAccount(ctx context.Context, name string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	out, err := exec.CommandContext(ctx, "wbinfo", "--name-to-sid="+name).Output()
	if err != nil {
		return "", fmt.Errorf("wbinfo: %w", err)
	}
	sid, _, _ := strings.Cut(strings.TrimSpace(string(out)), " ") // the account's type follows
	return sid, nil
}
