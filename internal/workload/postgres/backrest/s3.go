package backrest

import (
	"context"
	"crypto/md5" //nolint:gosec // S3 defines the header Content-MD5
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/aws/smithy-go/aws-http-auth/credentials"
	"github.com/aws/smithy-go/aws-http-auth/sigv4"
	v4 "github.com/aws/smithy-go/aws-http-auth/v4"

	"clusd/internal/api/postgres"
)

// maxS3Error limits the body of a refusal that is read, in bytes.
const maxS3Error = 16 << 10

// requestS3 writes or deletes one object of a repository. Like pgBackRest, it uses no proxy and
// follows no redirect.
func requestS3(ctx context.Context, r postgres.Repository, method, name, body string) error {
	req, err := signedRequest(ctx, r, method, name, body)
	if err != nil {
		return err
	}
	transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{
		InsecureSkipVerify: true, //nolint:gosec // VerifyConnection checks the chain and the name
		VerifyConnection: func(state tls.ConnectionState) error {
			return verifyEndpoint(state.PeerCertificates, req.URL.Hostname(), r.CA)
		},
	}}
	answer, err := transport.RoundTrip(req)
	if err != nil {
		return fmt.Errorf("reach %s: %w", r.Endpoint, err)
	}
	defer answer.Body.Close()
	if answer.StatusCode/100 == 2 || method == http.MethodDelete && answer.StatusCode == http.StatusNotFound {
		return nil
	}
	var refusal struct{ Code string }
	_ = xml.NewDecoder(io.LimitReader(answer.Body, maxS3Error)).Decode(&refusal) // the status is enough
	return errors.New(Cause(fmt.Sprintf("the request %s failed with %d %.64s", method, answer.StatusCode, refusal.Code), r))
}

func signedRequest(ctx context.Context, r postgres.Repository, method, name, body string) (*http.Request, error) {
	bucket, dir := r.Bucket()
	parts := strings.Split(path.Join(bucket, dir, name), "/")
	for i, part := range parts { // the signature needs all reserved characters escaped
		parts[i] = strings.ReplaceAll(url.QueryEscape(part), "+", "%20")
	}
	req, err := http.NewRequestWithContext(ctx, method, r.Endpoint+"/"+strings.Join(parts, "/"), strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	if body != "" { // a bucket with Object Lock requires the header
		sum := md5.Sum([]byte(body)) //nolint:gosec // see the import
		req.Header.Set("Content-MD5", base64.StdEncoding.EncodeToString(sum[:]))
	}
	hash := sha256.Sum256([]byte(body))
	signer := sigv4.New(func(o *v4.SignerOptions) { o.AddPayloadHashHeader, o.DisableDoublePathEscape = true, true })
	return req, signer.SignRequest(&sigv4.SignRequestInput{
		Request: req, PayloadHash: hash[:], Service: "s3", Region: r.Region,
		Credentials: credentials.Credentials{AccessKeyID: r.AccessKey, SecretAccessKey: r.SecretKey},
	})
}

// verifyEndpoint checks the certificates of a server. Unlike Go, pgBackRest accepts an address among
// the DNS names, and the common name of a certificate without other names. So this does too.
func verifyEndpoint(chain []*x509.Certificate, host, ca string) error {
	options := x509.VerifyOptions{Intermediates: x509.NewCertPool()}
	if ca != "" {
		options.Roots = x509.NewCertPool()
		options.Roots.AppendCertsFromPEM([]byte(ca))
	}
	for _, intermediate := range chain[1:] { // TLS refuses an empty chain
		options.Intermediates.AddCert(intermediate)
	}
	leaf := *chain[0]
	if _, err := leaf.Verify(options); err != nil {
		return err
	}
	if len(leaf.DNSNames) == 0 && len(leaf.IPAddresses) == 0 {
		leaf.DNSNames = []string{leaf.Subject.CommonName}
	}
	if slices.Contains(leaf.DNSNames, host) {
		return nil
	}
	return leaf.VerifyHostname(host)
}
