//go:build system || long

package realms

import (
	"path/filepath"
	"strings"

	"clusd/conformance/documents"
)

// typeIn runs the steps that the Active Directory page shows for a machine. During each command,
// the test's Samba configuration is mounted at Debian's default path.
func (w *world) typeIn(machine string) {
	w.t.Helper()
	steps, err := documents.Read("../../docs/guides/active-directory.md")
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
