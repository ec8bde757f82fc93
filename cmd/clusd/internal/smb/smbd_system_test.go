//go:build system || long

package smb

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"clusd/internal/testkit/need"
)

// An smbd that can open neither its configuration nor its log, as under AppArmor, gives a reason.
func TestReasonWithoutLog(t *testing.T) {
	need.Programs(t, "smbd")
	p, err := startSmbd(filepath.Join(t.TempDir(), "missing"))
	if err != nil {
		t.Fatal(err)
	}
	defer p.conn.Close()
	defer p.audit.Close()
	if err = p.stop(time.Minute); err == nil || !strings.Contains(p.lastLine(), "Failed to load config file") {
		t.Errorf("smbd ended with %v and %q", err, p.lastLine())
	}
}
