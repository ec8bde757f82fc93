//go:build system || long

package setup

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"clusd/conformance/internal/reader"
	"clusd/conformance/nodes"
)

const allWell = "…all is well…survives the loss of any one node…"

func followService(t *testing.T, r *reader.Reader, ms *nodes.Machines) {
	t.Helper()
	r.Follow(t, reader.Steps(t, "guides/service.md")...)
	r.Await(t, "clusctl status", allWell)
	r.Await(t, "clusctl apply -f web.yaml --dry-run", "Nothing to do.")
	if err := ms.Hosts[1].CutPower(); err != nil {
		t.Fatal(err)
	}
	r.Await(t, "curl --silent --max-time 1 http://192.0.2.81/ | grep -c 'node[13]'", "1")
}

// followCloud probes the nodes as a load balancer does. The network is an ordinary one.
func followCloud(t *testing.T, r *reader.Reader) {
	t.Helper()
	r.Follow(t, reader.Steps(t, "guides/service.md", "Prepare the nodes")...)
	r.Follow(t, reader.Steps(t, "guides/clouds.md")...)
	const probe = `for n in 1 2 3 81; do if (: </dev/tcp/192.0.2.$n/9999) 2>/dev/null; then echo $n; fi; done`
	if got := r.Run(t, probe); got != "2\n81\n" {
		t.Errorf("the addresses that end in %q answer the probe, want node2 and the front end", got)
	}
	r.Await(t, "clusctl status", allWell)
	r.Run(t, "clusctl group rm Web --resources --yes")
}

func followAlerts(t *testing.T, r *reader.Reader, mailbox string) {
	t.Helper()
	const page = "guides/alerts.md"
	text, err := os.ReadFile("../../docs/" + page)
	subject := regexp.MustCompile(`(?m)^Subject: .*`).Find(text)
	if subject == nil {
		t.Fatalf("the page shows no mail: %v", err)
	}
	steps := reader.Steps(t, page)
	last := len(steps) - 1
	r.Follow(t, steps[:last]...)
	r.Await(t, "grep -c 'test alert' "+mailbox, "3")
	r.Await(t, "cat "+mailbox, "…"+string(subject)+"…")
	r.Follow(t, steps[last])
	r.Await(t, "clusctl status", allWell)
}

// startMailServer runs mail.example.com on the workstation, with a certificate that the machines
// trust. It writes the subject of each mail to the mailbox.
func startMailServer(t *testing.T, ms *nodes.Machines, mailbox string) {
	t.Helper()
	const address = "10.79.0.254"
	key, certificate := filepath.Join(ms.Shared(), "mail.key"), filepath.Join(ms.Shared(), "mail.crt")
	expect(t, ms.Command("openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-keyout", key, "-out", certificate,
		"-subj", "/CN=mail", "-addext", "subjectAltName=DNS:mail.example.com"), 0)
	for _, m := range ms.Hosts {
		m.Must(t, "cat "+certificate+" >>/etc/ssl/certs/ca-certificates.crt; echo "+address+" mail.example.com >>/etc/hosts")
	}
	server := ms.Command("/usr/bin/python3", "testdata/smtpd.py", address, certificate, key, reader.Password, mailbox)
	server.Stderr = os.Stderr
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = server.Process.Kill()
		_ = server.Wait() // it was killed
	})
	nodes.Wait(t, func() error {
		_, err := os.Stat(mailbox)
		return err
	})
}
