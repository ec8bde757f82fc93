//go:build long

package management

import (
	"os"
	"path/filepath"
	"testing"

	"clusd/conformance/nodes"
	"clusd/internal/testkit/need"
)

// The playbook reports a new secret, an invalid manifest and a certificate that it cannot verify.
func TestAnsibleReports(t *testing.T) {
	need.Programs(t, "openssl")
	p, check := startForAnsible(t), []string{"--check"}
	p.run(t, nil, "changed=2")

	p.login = "planted-other"
	p.leavesAlone(t, check, "changed=1", "Environment.LOGIN")
	p.run(t, nil, "changed=1", "Environment.LOGIN")
	p.leavesAlone(t, []string{"--check", "-e", `{"clusd_manifest":{"groups":[{"name":"G","preferredOwners":"N9"}]}}`}, "failed=1", "there is no node")

	foreign := filepath.Join(t.TempDir(), "foreign.crt")
	if err := nodes.Command("", "openssl", "req", "-x509", "-newkey", "ed25519", "-noenc", "-subj", "/CN=foreign", "-out", foreign, "-keyout", os.DevNull); err != nil {
		t.Fatal(err)
	}
	p.run(t, []string{"-e", "clusd_certificate=" + foreign}, "failed=1", "CERTIFICATE_VERIFY_FAILED")
}
