package nodes

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// HTTPConfig is the line of a configuration file that CallHTTP needs.
const HTTPConfig = "http: {port: 3347}\n"

// CallHTTP sends a request such as "GET /groups" to the node's HTTP API. It returns an error unless
// the request succeeds and the answer contains want.
func (n *Node) CallHTTP(request, body, want string) error {
	certificate, err := os.ReadFile(filepath.Join(n.StateDir(), "cluster.crt"))
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(certificate) // the handshake reports an invalid one
	method, path, _ := strings.Cut(request, " ")
	r, err := http.NewRequest(method, "https://"+n.Address()+":3347/api/v1"+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	r.SetBasicAuth(User, Password)
	r.Header.Set("Content-Type", "application/json")
	transport := &http.Transport{DialContext: n.DialContext, DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: roots}}
	response, err := (&http.Client{Timeout: 3 * time.Minute, Transport: transport}).Do(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	if response.StatusCode >= http.StatusMultipleChoices || !strings.Contains(string(answer), want) {
		return fmt.Errorf("%s: %s, want success with %q: %s", request, response.Status, want, answer)
	}
	return nil
}
