package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"clusd/internal/api/location"
)

// errChanged means that the server has refused a conditional write, which thus has no effect.
var errChanged = errors.New("the blob has changed")

// version is the condition of a write. The zero value is no condition.
type version struct {
	etag string
	bare bool // the server matches the ETag only without its quotes, as some Ceph gateways do
}

// bareHeader is metadata of a blob on S3. It records that the server has passed the test of
// conditional writes only with bare ETags. So every node uses the form that was tested. A node must
// not try the other form by itself, because a server may ignore a condition that it cannot parse.
const bareHeader = "X-Amz-Meta-Bare-Etag"

// object is the state of a blob.
type object struct {
	version
	data   []byte
	header http.Header // of the answer
}

// service is an Azure container, or a prefix in an S3 bucket. It sends each write once, follows no
// redirect and uses no credentials but those of the location.
type service struct {
	location  location.Location
	base      string
	transport http.RoundTripper
	authorize func(r *http.Request, body []byte) error
	warmth    warmth
}

func newService(l location.Location, base string, n *names, authorize func(*http.Request, []byte) error) *service {
	// With its own dialer a transport speaks HTTP/1.1 only, and repeats no PUT that it has sent.
	return &service{location: l, base: base, authorize: authorize, warmth: warmth{answered: make(chan struct{}, 1)}, transport: &http.Transport{
		DialContext: dialer{n, checkHost}.dial, Proxy: proxy, DisableCompression: true,
		MaxIdleConnsPerHost: testRacers, IdleConnTimeout: time.Minute, MaxResponseHeaderBytes: 64 << 10,
	}}
}

// proxy honors HTTPS_PROXY. Plain HTTP uses no proxy, since that could answer from its cache.
func proxy(r *http.Request) (*url.URL, error) {
	if err := checkHost(r.URL.Hostname()); err != nil || r.URL.Scheme != "https" {
		return nil, err
	}
	return http.ProxyFromEnvironment(r)
}

// checkHost refuses the addresses at which clouds serve the metadata and credentials of a machine.
func checkHost(host string) error {
	ip, _ := netip.ParseAddr(host) // a name is checked when it has been resolved
	ip = ip.Unmap().WithZone("")
	if ip.IsLinkLocalUnicast() || slices.Contains([]string{"fd00:ec2::254", "fd20:ce::254", "168.63.129.16", "100.100.100.200"}, ip.String()) {
		return fmt.Errorf("%s is a link-local or metadata address", ip)
	}
	return nil
}

// do sends one request for a blob. With an ETag in v, the request is conditional.
func (s *service) do(ctx context.Context, method, name string, v version, body []byte) (object, error) {
	o, err := s.send(ctx, method, s.base+"/"+name, v, body)
	if err == nil && method != http.MethodDelete && strings.Trim(o.etag, `"`) == "" { // its bare form would be no condition
		return object{}, unfit("its answer has no ETag")
	}
	return o, err
}

// create writes a blob without a condition. On Azure it creates a missing container, as Windows does.
func (s *service) create(ctx context.Context, name string, bare bool, body []byte) (object, error) {
	o, err := s.do(ctx, http.MethodPut, name, version{bare: bare}, body)
	if hasCode(err, "ContainerNotFound") {
		if _, err = s.send(ctx, http.MethodPut, s.base+"?restype=container", version{}, nil); err != nil && !hasCode(err, "ContainerAlreadyExists") {
			return object{}, fmt.Errorf("create the container: %w", err)
		}
		return s.do(ctx, http.MethodPut, name, version{bare: bare}, body)
	}
	return o, err
}

func (s *service) send(ctx context.Context, method, target string, v version, body []byte) (object, error) {
	r, err := http.NewRequestWithContext(ctx, method, target, bytes.NewReader(body))
	if err != nil {
		return object{}, err
	}
	r.Header.Set("User-Agent", "clusd")
	if v.bare {
		r.Header.Set(bareHeader, "1")
		v.etag = strings.Trim(v.etag, `"`)
	}
	if v.etag != "" {
		r.Header.Set("If-Match", v.etag)
	}
	if method == http.MethodGet {
		r.Header.Set("Cache-Control", "no-cache")
	}
	if err = s.authorize(r, body); err != nil {
		return object{}, err
	}
	// Unlike a client, a transport does not put the URL, and with it a signature, into its errors.
	answer, err := s.transport.RoundTrip(r)
	if err != nil {
		return object{}, err
	}
	defer answer.Body.Close()
	data, err := io.ReadAll(io.LimitReader(answer.Body, maxImage+1))
	s.warmth.record(answer)
	expired := s.location.CheckExpiry(time.Now())
	switch {
	case err != nil:
		return object{}, fmt.Errorf("read the answer: %w", err)
	case answer.StatusCode == http.StatusForbidden && expired != nil:
		return object{}, expired
	case answer.StatusCode/100 != 2:
		return object{}, parseRefusal(answer.StatusCode, data)
	case len(data) > maxImage:
		return object{}, fmt.Errorf("the blob has more than %d bytes", maxImage)
	}
	return object{version{answer.Header.Get("ETag"), v.bare || answer.Header.Get(bareHeader) != ""}, data, answer.Header}, nil
}

// refusal is an answer that is not a success.
type refusal struct {
	status int
	code   string
}

// errorCode finds the code in the XML of both services. The rest may quote a credential.
var errorCode = regexp.MustCompile(`<Code>([A-Za-z]{1,64})</Code>`)

func parseRefusal(status int, body []byte) *refusal {
	r := &refusal{status: status}
	if m := errorCode.FindSubmatch(body); m != nil {
		r.code = string(m[1])
	}
	return r
}

func hasCode(err error, code string) bool {
	var r *refusal
	return errors.As(err, &r) && r.code == code
}

func (r *refusal) Error() string {
	text := fmt.Sprintf("the server answers %d %s", r.status, http.StatusText(r.status))
	if r.code != "" {
		text += " (" + r.code + ")"
	}
	switch {
	case r.status == http.StatusForbidden || r.status == http.StatusUnauthorized:
		text += ": check the credentials, their permissions and this node's clock"
	case r.status/100 == 3 || r.code == "AuthorizationHeaderMalformed":
		text += ": check the endpoint and the region"
	}
	return text
}

func (r *refusal) Is(target error) bool {
	if target == errChanged {
		return r.status == http.StatusPreconditionFailed || r.code == "ConditionalRequestConflict"
	}
	return target == errMissing && slices.Contains([]string{"BlobNotFound", "ContainerNotFound", "NoSuchKey"}, r.code)
}
