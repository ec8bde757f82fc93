package realms

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"clusd/conformance/documents"
)

// typeIn runs the steps that the Active Directory page shows for a machine. During each command,
// the test's Samba configuration is mounted at Debian's default path.
func (w *world) typeIn(machine string) {
	w.t.Helper()
	steps, err := documents.Read("../../docs/active-directory.md")
	if err != nil {
		w.t.Fatal(err)
	}
	const there = `set -e
mount --bind $D/dc/etc/smb.conf /etc/samba/smb.conf
export PATH=$B:$PATH CLUSCTL_PROFILE=$D/clusctl.yaml KRB5CCNAME=FILE:$D/cc
cd $D
`
	keytab := strings.NewReplacer("/etc/krb5.keytab", w.path(keytabName))
	for _, s := range steps {
		if s.Machine != machine {
			continue
		}
		out, err := w.try(password+"\n", "env", "PASSWD="+adminPass, "D="+w.dir, "B="+filepath.Dir(w.program("clusctl")), "bash", "-c", there+keytab.Replace(s.Command))
		if wrong := s.Wrong(out, err); wrong != "" {
			w.t.Fatal(wrong)
		}
		w.t.Logf("%s$ %s%s", machine, s.Command, out)
	}
}

// TestSecurityDocument checks that every test named in the threat model exists.
func TestSecurityDocument(t *testing.T) {
	doc, err := os.ReadFile("../../docs/security.md")
	if err != nil {
		t.Fatal(err)
	}
	there := make(map[string]bool)
	function := regexp.MustCompile(`(?m)^func ((?:Test|Fuzz)\w+)\(`)
	err = filepath.WalkDir("../..", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := os.ReadFile(path)
		for _, m := range function.FindAllSubmatch(text, -1) {
			there[string(m[1])] = true
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	named := regexp.MustCompile("`((?:Test|Fuzz)\\w+)`").FindAllSubmatch(doc, -1)
	if len(named) < 20 {
		t.Errorf("only %d tests are named", len(named))
	}
	for _, m := range named {
		if !there[string(m[1])] {
			t.Errorf("docs/security.md names %s, which does not exist", m[1])
		}
	}
}
