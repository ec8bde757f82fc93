package ocf

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// byName is an agent whose parameter has the agent's name, followed by the content of a file.
const byName = `#!/bin/sh
suffix=$(cat "$(dirname "$0")/.suffix") || exit 1
echo "<resource-agent><parameters><parameter name='$(basename "$0")_$suffix'/></parameters>
<actions><action name='start'/><action name='stop'/><action name='monitor'/></actions></resource-agent>"
`

func TestEachTypeHasItsOwnMetadata(t *testing.T) {
	folder, cache := t.TempDir(), t.TempDir()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	in := func(name string) string { return filepath.Join(folder, "site", name) }
	must(os.Mkdir(in(""), 0o700))
	must(os.WriteFile(in(".agent"), []byte(byName), 0o700))
	must(os.WriteFile(in(".suffix"), []byte("port"), 0o600))
	must(os.Symlink(".agent", in("mail")))
	must(os.Symlink(".agent", in("news")))
	want := func(a *Agents, name, parameter string) {
		t.Helper()
		k, err := a.Find("ocf:site:" + name)
		must(err)
		if got := k.Code.(code).agent.Parameters; len(got) != 1 || got[0].Name != parameter {
			t.Errorf("%s has the parameters %+v, want %s", name, got, parameter)
		}
	}
	host := Folder(folder, cache)
	want(host, "mail", "mail_port")
	want(host, "news", "news_port")

	// A node that has the old answer from the cache asks again at its next scan.
	must(os.WriteFile(in(".suffix"), []byte("socket"), 0o600))
	scan := func(before, after string) {
		t.Helper()
		node := Folder(folder, cache)
		want(node, "news", before)
		_, err := node.List(t.Context())
		must(err)
		want(node, "news", after)
		want(host, "news", after)
	}
	scan("news_port", "news_socket")
	must(os.Remove(in(".suffix")))
	scan("news_socket", "news_socket")
}

func TestPathRefusal(t *testing.T) {
	for line, refused := range map[string]bool{
		"/usr/sbin/crm_attribute -G":          true,
		"\tx=$(/sbin/crm_node -n)":            true,
		`my $tool = "/usr/sbin/cibadmin -Q";`: true,
		"A=/usr/sbin/attrd_updater":           true,
		"  # see /usr/sbin/crm_mon":           false,
		"${HA_SBIN_DIR}/crm_master -D":        false,
		": ${HA_SBIN_DIR:=/usr/sbin}":         false,
		"/opt/vendor/bin/crm_sync":            false,
	} {
		why := Agent{Provider: "site", Name: "x"}.pathRefusal([]byte("#!/bin/sh\n" + line + "\n"))
		if strings.Contains(why, "$HA_SBIN_DIR/") != refused {
			t.Errorf("%q: refusal %q", line, why)
		}
	}
}
