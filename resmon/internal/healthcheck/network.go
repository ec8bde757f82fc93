package healthcheck

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"slices"
	"sync/atomic"
	"syscall"
)

// ErrUnknown is wrapped by the error of an attempt that says nothing about the service.
var ErrUnknown = errors.New("the health check cannot be made")

// ErrTimeout is the error of an attempt that has used up its time.
var ErrTimeout = errors.New("no answer")

var errLookup = fmt.Errorf("%w: its host name cannot be resolved", ErrUnknown)

// maxAnswer limits the headers and the body that a check reads, each in bytes.
const maxAnswer = 64 << 10

// Get requests a URL, and returns nil for a status from 200 to 399. It uses no proxy and follows no
// redirect. It accepts any certificate, because a restart would not repair one.
func Get(ctx context.Context, url string) error {
	var resolving atomic.Bool // net/http reports only the end of ctx if a name server hangs
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		DNSStart:     func(httptrace.DNSStartInfo) { resolving.Store(true) },
		ConnectStart: func(string, string) { resolving.Store(false) },
	})
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return fmt.Errorf("%w: the URL is not valid", ErrUnknown)
	}
	request.Header.Set("User-Agent", "clusd-health-check")
	client := http.Client{
		Transport: &http.Transport{
			DisableKeepAlives: true, DisableCompression: true, MaxResponseHeaderBytes: maxAnswer,
			TLSHandshakeTimeout: 2 * MaxTimeout, // a handshake outlives its request
			DialContext:         (&net.Dialer{Timeout: 2 * MaxTimeout}).DialContext,
			TLSClientConfig:     &tls.Config{InsecureSkipVerify: true}, //nolint:gosec // see above
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	response, err := client.Do(request)
	if err != nil && resolving.Load() {
		return errLookup
	}
	if err != nil {
		return explain(ctx, err)
	}
	defer response.Body.Close()
	_, _ = io.CopyN(io.Discard, response.Body, maxAnswer) // so that the server logs no lost client
	if response.StatusCode < http.StatusOK || response.StatusCode >= http.StatusBadRequest {
		return fmt.Errorf("HTTP status %d", response.StatusCode)
	}
	return nil
}

// explain returns the cause of a network error. The result quotes neither the URL nor the server.
func explain(ctx context.Context, err error) error {
	var lookup *net.DNSError
	var errno syscall.Errno
	exhausted := []syscall.Errno{syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM, syscall.ENOBUFS, syscall.EADDRNOTAVAIL}
	switch {
	case errors.As(err, &lookup):
		return errLookup
	case ctx.Err() != nil:
		return ErrTimeout
	case errors.As(err, &errno) && slices.Contains(exhausted, errno):
		return fmt.Errorf("%w: %w", ErrUnknown, errno)
	case errno != 0:
		return errno
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return errors.New("the server closed the connection without an answer")
	}
	return errors.New("the server's answer is not in the protocol of the URL")
}
