package client

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The client finds the cache where kinit puts it. If the cache is not a file, the error says what
// to do.
func TestTicketCaches(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir) // holds no cache
	conf := filepath.Join(dir, "krb5.conf")
	for _, c := range []struct{ env, config, want string }{
		{"", "", "there are no Kerberos tickets in " + os.TempDir() + "/krb5cc_"},
		{"FILE:" + dir + "/a", "KCM:", "there are no Kerberos tickets in " + dir + "/a: run kinit"},
		{dir + "/b", "", "there are no Kerberos tickets in " + dir + "/b: run kinit"},
		{"DIR:" + dir, "", "there are no Kerberos tickets in " + dir + "/tkt: run kinit"},
		{"", "FILE:" + dir + "/c_%{uid}", "there are no Kerberos tickets in " + dir + "/c_"},
		{"KCM:1000", "", "Kerberos tickets in KCM:1000 cannot be read, because only file caches are supported: export KRB5CCNAME=FILE:"},
		{"KEYRING:persistent:0", "", "Kerberos tickets in KEYRING:persistent:0 cannot be read"},
		{"", "KEYRING:persistent:%{uid}", "Kerberos tickets in KEYRING:persistent:"},
	} {
		text := "[libdefaults]\n  default_realm = CORP.EXAMPLE\n"
		if c.config != "" {
			text += "  default_ccache_name = " + c.config + "\n"
		}
		if err := os.WriteFile(conf, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := LoadTickets(func(name string) string { return map[string]string{"KRB5CCNAME": c.env, "KRB5_CONFIG": conf}[name] })
		if err == nil || !strings.HasPrefix(err.Error(), c.want) || errors.Is(err, ErrNoTickets) != strings.HasPrefix(c.want, "there are no") {
			t.Errorf("KRB5CCNAME=%s, default_ccache_name=%s: %v, not %s", c.env, c.config, err, c.want)
		}
	}
}
