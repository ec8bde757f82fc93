//go:build !windows

package principal

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"time"
)

// lookupSID asks Samba's winbind for the SID of an account.
func lookupSID(ctx context.Context, name string) (string, error) {
	out, err := wbinfo(ctx, "--name-to-sid="+name)
	sid, _, _ := strings.Cut(out, " ") // the account's type follows
	return sid, err
}

// lookupName asks Samba's winbind for the name of an account.
func lookupName(ctx context.Context, sid string) (string, error) {
	out, err := wbinfo(ctx, "--sid-to-name="+sid)
	return out[:max(0, strings.LastIndexByte(out, ' '))], err // the number of its type follows
}

func wbinfo(ctx context.Context, question string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	out, err := exec.CommandContext(ctx, "wbinfo", question).Output()
	if err != nil {
		return "", fmt.Errorf("wbinfo: %w", err)
	}
	return strings.TrimSpace(string(out)), nil
}
