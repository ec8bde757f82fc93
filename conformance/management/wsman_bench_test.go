//go:build long

package management

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	"clusd/conformance/nodes"
	"clusd/opnums/client"
)

// BenchmarkWSManQuery reads 10,000 resources over TLS, in envelopes of Windows' size. ClusAPI's
// list of the same resources with their common properties is the peer.
func BenchmarkWSManQuery(b *testing.B) {
	const groups, each = 500, 20
	c := start(b, nodes.Options{Nodes: 1})
	for g := range groups {
		c.Must(b, func(cl *client.Client) error { return cl.CreateGroup(fmt.Sprint("group", g), 0) })
		for r := range each {
			c.Must(b, func(cl *client.Client) error {
				return cl.CreateResource(fmt.Sprint("group", g), fmt.Sprint("resource", g, "-", r), "Generic Application")
			})
		}
	}
	post := wsPoster(b, c.Nodes[0])
	enumeration := regexp.MustCompile("<n:EnumerationContext>uuid[^<]+</n:EnumerationContext>")
	for name, columns := range map[string]string{"all": "*", "columns": "Name, State, OwnerNode"} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				page := post("Enumerate", `<w:Filter Dialect="http://schemas.microsoft.com/wbem/wsman/1/WQL">SELECT `+columns+" FROM MSCluster_Resource</w:Filter>")
				found := 0
				for next := enumeration.Find(page); next != nil; next = enumeration.Find(page) {
					page = post("Pull", string(next)+"<n:MaxElements>32000</n:MaxElements>")
					found += bytes.Count(page, []byte("Name>resource"))
				}
				if found != groups*each {
					b.Fatalf("%d resources; the last response: %.1000s", found, page)
				}
			}
		})
	}
	b.Run("ClusAPI", func(b *testing.B) {
		for b.Loop() {
			c.Must(b, func(cl *client.Client) error {
				_, err := cl.ResourceList("Type", "Description", "RestartPeriod")
				return err
			})
		}
	})
}

// wsPoster returns a function that sends a request of WS-Enumeration with Basic over TLS.
func wsPoster(b *testing.B, n *nodes.Node) func(action, content string) []byte {
	b.Helper()
	const ns = "http://schemas.xmlsoap.org/ws/2004/09/enumeration"
	pem, err := os.ReadFile(wsCertificate(n))
	wsCheck(b, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pem)
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DialContext: n.DialContext}
	b.Cleanup(transport.CloseIdleConnections)
	return func(action, content string) []byte {
		req, err := http.NewRequestWithContext(b.Context(), http.MethodPost, "https://"+n.Address()+":5986/wsman", strings.NewReader(fmt.Sprintf(
			`<Envelope xmlns="http://www.w3.org/2003/05/soap-envelope" xmlns:n="%[1]s" xmlns:w="http://schemas.dmtf.org/wbem/wsman/1/wsman.xsd">`+
				`<Header><Action>%[1]s/%[2]s</Action><w:ResourceURI>http://schemas.microsoft.com/wbem/wsman/1/wmi/root/mscluster/*</w:ResourceURI></Header>`+
				"<Body><n:%[2]s>%[3]s</n:%[2]s></Body></Envelope>", ns, action, content)))
		wsCheck(b, err)
		req.SetBasicAuth(nodes.User, nodes.Password)
		resp, err := transport.RoundTrip(req)
		wsCheck(b, err)
		defer resp.Body.Close()
		page, err := io.ReadAll(resp.Body)
		wsCheck(b, err)
		return page
	}
}
