//go:build system || long

package compat

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"clusd/conformance/nodes"
	"clusd/opnums/client"
	"clusd/opnums/proplist"
)

// anyNameRelease accepts every name that is not blank.
const anyNameRelease release = "7c9540df"

// Groups and resources to which a release gave invalid names keep running after an upgrade. Every
// front end shows them under a name of their own, by which they can be renamed and deleted.
func TestInvalidNamesOfARelease(t *testing.T) {
	c := anyNameRelease.start(t, 1)
	n := c.Nodes[0]
	c.Group(t, "Web")
	long := strings.Repeat("x", 500_000)
	var groups, resources []string // as they will be shown
	for stored, start := range map[string]string{"\x00x": "_x", "Web\x00copy": "Web_copy", "a\n\x1b[2J": "a__[2J", long: long[:40] + "..."} {
		c.Group(t, "G", nodes.Resource{Name: "R", Type: "Generic Application", Properties: []string{"CommandLine=/bin/sleep 600"}})
		c.OnlineGroup(t, "G")
		c.WaitOnline(t, "G", n)
		resources = append(resources, start+" ("+storeName(t, c, client.Resources, `Resources\`, "R", stored)+")")
		groups = append(groups, start+" ("+storeName(t, c, client.Groups, `Groups\`, "G", stored)+")")
	}
	check(t, n.Stop())
	config, err := os.ReadFile(n.Config())
	check(t, err)
	check(t, os.WriteFile(n.Config(), append(config, "windows:\n  management: true\n"...), 0o600))
	check(t, n.Install(nodes.Clusd()))
	check(t, n.Restart())
	c.WaitActive(t)
	for _, group := range groups {
		c.WaitOnline(t, group, n)
		if up, failed := n.Metric(fmt.Sprintf(`clusd_group_state{group=%q,state="Online"}`, group)); up != 1 {
			t.Errorf("the metric of %s is %v: %v", group, up, failed)
		}
	}
	exported := clusctl(t, n, "", "export")
	for front, text := range map[string]string{"status": clusctl(t, n, "", "status", "-o", "wide"), "export": exported, "WS-Management": enumerateGroups(t, n)} {
		for _, group := range groups {
			if !strings.Contains(text, group) || len(text) > 100_000 {
				t.Errorf("%s has %d bytes, and should show %q:\n%.3000s", front, len(text), group, text)
			}
		}
	}
	clusctl(t, n, exported, "apply", "--dry-run", "-f", "-")
	backup := filepath.Join(t.TempDir(), "backup")
	clusctl(t, n, "", "backup", "create", backup)
	clusctl(t, n, "", "backup", "diff", backup) // it fails if it finds a difference

	for i, group := range groups {
		clusctl(t, n, "", "resource", "rename", resources[i], fmt.Sprint("app", i))
		clusctl(t, n, "", "group", "rm", "--resources", "--yes", group)
	}
	c.WaitGroup(t, "Web", "Offline")
}

// storeName writes the data that a release stores when it renames an object, and returns the ID.
func storeName(t *testing.T, c *nodes.Cluster, class *client.Class, container, from, to string) (id string) {
	t.Helper()
	const regSZ = 1
	c.Must(t, func(cl *client.Client) error {
		return cl.With(class, from, func(o *client.Object) (err error) {
			id, err = o.ID()
			return err
		})
	})
	c.Must(t, func(cl *client.Client) error {
		return cl.Batch([]client.Command{
			{Type: client.BatchCreateKey, Name: container + id},
			{Type: client.BatchSetValue, Name: "Name", Kind: regSZ, Data: proplist.AppendText(nil, to)},
		})
	})
	return id
}

// clusctl runs the clusctl beside the clusd under test.
func clusctl(t *testing.T, n *nodes.Node, input string, args ...string) string {
	t.Helper()
	program := filepath.Join(filepath.Dir(nodes.Clusd()), "clusctl")
	if _, err := os.Stat(program); err != nil {
		check(t, nodes.Command("", "go", "build", "-o", program, "clusd/cmd/clusctl"))
	}
	out, err := nodes.Output(input, "ip", append([]string{
		"netns", "exec", n.Host.Namespace, "env", "CLUSCTL_HOST=" + n.Address(), "CLUSCTL_USER=" + nodes.User, "CLUSCTL_PASSWORD=" + nodes.Password, program,
	}, args...)...)
	check(t, err)
	return out
}

const enumerateRequest = `<s:Envelope xmlns:s="http://www.w3.org/2003/05/soap-envelope" xmlns:a="http://schemas.xmlsoap.org/ws/2004/08/addressing"
 xmlns:n="http://schemas.xmlsoap.org/ws/2004/09/enumeration" xmlns:w="http://schemas.dmtf.org/wbem/wsman/1/wsman.xsd"><s:Header>
<a:To>/wsman</a:To><a:MessageID>uuid:1</a:MessageID><a:Action>http://schemas.xmlsoap.org/ws/2004/09/enumeration/Enumerate</a:Action>
<a:ReplyTo><a:Address>http://schemas.xmlsoap.org/ws/2004/08/addressing/role/anonymous</a:Address></a:ReplyTo>
<w:ResourceURI>http://schemas.microsoft.com/wbem/wsman/1/wmi/root/MSCluster/MSCluster_ResourceGroup</w:ResourceURI>
</s:Header><s:Body><n:Enumerate><w:OptimizeEnumeration/><w:MaxElements>100</w:MaxElements></n:Enumerate></s:Body></s:Envelope>`

// enumerateGroups returns the answer of WS-Management to a request for all groups.
func enumerateGroups(t *testing.T, n *nodes.Node) string {
	t.Helper()
	var response *http.Response
	nodes.Wait(t, func() error { // the listener starts after the node is active
		certificate, err := os.ReadFile(filepath.Join(n.StateDir(), "tls.crt"))
		if err != nil {
			return err
		}
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(certificate)
		request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "https://"+n.Address()+":5986/wsman", strings.NewReader(enumerateRequest))
		check(t, err)
		request.Header.Set("Content-Type", "application/soap+xml;charset=UTF-8")
		request.SetBasicAuth(nodes.User, nodes.Password)
		transport := &http.Transport{DialContext: n.DialContext, TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}
		response, err = transport.RoundTrip(request)
		return err
	})
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	check(t, err)
	return string(text)
}
