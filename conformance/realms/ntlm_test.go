//go:build system || long

package realms

import (
	"strings"
	"syscall"

	"clusd/internal/testkit/sigstop"
)

// domainConfig makes a node forward the NTLM logons of domain users to the controller.
const domainConfig = "  domain: corp\n  machine_account: CLUS1$\n  domain_controllers: " + kdcAddr + "\n"

// ntlm runs rpcclient as a user who logs on with NTLM.
func (w *world) ntlm(user, secret, options, command string) (string, error) {
	w.t.Helper()
	return w.try("", "rpcclient", "--configfile="+w.path("client.conf"), "ncacn_ip_tcp:"+nodeAddr+"["+options+"]",
		"-U", user+"%"+secret, "--use-kerberos=off", "-c", command)
}

func (w *world) ntlmServed(user, secret string) {
	w.t.Helper()
	for _, options := range []string{"seal,ntlm", "seal,spnego"} {
		if out, err := w.ntlm(user, secret, options, nameCommand); err != nil || !strings.Contains(out, "ClusterName: CLUS1") {
			w.t.Errorf("%s[%s]: %v\n%s", user, options, err, out)
		}
	}
}

func (w *world) ntlmRefused(user, secret, why string) {
	w.t.Helper()
	if out, err := w.ntlm(user, secret, "seal,ntlm", nameCommand); err == nil || strings.Contains(out, "ClusterName: ") {
		w.t.Errorf("%s is served:\n%s", user, out)
	}
	w.logged(why)
}

// ntlmUsers checks that NTLM logons of domain accounts are forwarded to the controller, and that
// those of local accounts are not.
func (w *world) ntlmUsers() {
	out, err := w.try("", w.program("clusd"), "domain", "check", "--config", w.config)
	if err != nil || !strings.Contains(out, "ok     controller "+kdcAddr+` ("DC")`) {
		w.t.Errorf("clusd domain check: %v\n%s", err, out)
	}
	w.ntlmServed(`CORP\`+domainAdmin, adminPass)
	w.ntlmServed(`CORP\boss`, password) // by a nested group
	w.ntlmServed(`CORP\`+localUser, password)
	if out, _ := w.ntlm(`CORP\reader`, password, "seal,ntlm", changeCommand); !strings.Contains(out, denied) {
		w.t.Errorf("a read-only user was allowed to make a change:\n%s", out)
	}
	w.ntlmRefused(`CORP\boss`, "wrong", `\"boss\", domain \"CORP\", from workstation`)
	w.logged("failed: wrong password")
	w.ntlmRefused(`CORP\nobody`, password, "failed: unknown user")
	w.ntlmRefused(`CORP\gone`, password, "failed: account is disabled")
	w.ntlmRefused(`CORP\late`, "0ld.passw0rd", "failed: the password must be changed first")
	w.ntlmRefused(`NODE1\boss`, password, `\"boss\", domain \"NODE1\"`)
	w.ntlmRefused(`CORP\stale`, password, "failed: the password has expired")
	for user, why := range map[string]string{"gone": "failed: account is disabled", "stale": "failed: the password has expired"} {
		audit, err := w.try("", w.program("clusd"), "audit", "--config", w.config, "--refused", "--who", user)
		if err != nil || !strings.Contains(audit, why) {
			w.t.Errorf("clusd audit does not say of %s %q: %v\n%s", user, why, err, audit)
		}
	}
}

// ntlmHangs checks that an unresponsive controller delays only domain users, for a limited time.
func (w *world) ntlmHangs() {
	resume := func() {
		if err := syscall.Kill(-w.dc.Process.Pid, syscall.SIGCONT); err != nil {
			w.t.Fatal(err)
		}
	}
	if err := sigstop.Send(-w.dc.Process.Pid); err != nil {
		w.t.Fatal(err)
	}
	defer resume()
	w.ntlmRefused(`CORP\boss`, password, "failed: domain CORP: controller ")
	w.ntlmServed(localUser, password)
	resume()
	w.ntlmServed(`CORP\boss`, password)
}
