package logon

import (
	"os"
	"path/filepath"
	"testing"

	"clusd/cmd/clusd/internal/config"
)

func TestKerberosFacts(t *testing.T) {
	c := &config.Config{Policy: config.PolicyKerberos, Keytab: filepath.Join(t.TempDir(), "keytab")}
	if k := KerberosFacts(t.Context(), c, "C1"); k.Enabled || !k.Required {
		t.Errorf("without a keytab: %+v", k)
	}
	if err := os.WriteFile(c.Keytab, []byte("not a keytab"), 0o600); err != nil {
		t.Fatal(err)
	}
	if k := KerberosFacts(t.Context(), c, "C1"); !k.Enabled || len(k.Problems) != 1 {
		t.Errorf("with a damaged keytab: %+v", k)
	}
	c.Policy = config.PolicyLocal
	if k := KerberosFacts(t.Context(), c, "C1"); k.Enabled || k.Problems != nil {
		t.Errorf("with local accounts only: %+v", k)
	}
}
