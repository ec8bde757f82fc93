package eventhook

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"os/exec"
	"sync/atomic"
	"syscall"
	"time"

	"clusd/internal/api/alert"
)

const (
	maxAnswerBytes = 64 << 10 // of a webhook's response, which is read and dropped
	scriptPath     = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
	scriptWait     = 100 * time.Millisecond // for its standard input to close after it has ended
)

// errRejected means that another attempt would fail too.
var errRejected = errors.New("the receiver has rejected the event")

// send makes one attempt to deliver an event. It returns when ctx ends. Its error has no secret.
func send(ctx context.Context, to alert.Settings, e *Event) error {
	switch {
	case to.Mail != nil:
		return sendMail(ctx, to.Mail, nil, e)
	case to.Script != "":
		return runScript(ctx, to.Script, e)
	}
	return post(ctx, to.Webhook, e)
}

// post sends an event to a webhook. It follows no redirect.
func post(ctx context.Context, address string, e *Event) error {
	body, err := json.Marshal(e)
	if err != nil {
		return err
	}
	var connected atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }})
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, address, bytes.NewReader(body))
	if err != nil {
		return withoutURL(err)
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("User-Agent", "clusd")
	c := http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	answer, err := c.Do(request)
	if err != nil && !connected.Load() && ctx.Err() != nil { // the client does not say what timed out
		return &net.OpError{Op: "dial", Net: "tcp", Err: ctx.Err()}
	}
	if err != nil {
		return withoutURL(err)
	}
	defer answer.Body.Close()
	_, _ = io.CopyN(io.Discard, answer.Body, maxAnswerBytes) // so that the connection can be used again
	switch code := answer.StatusCode; {
	case code/100 == 2:
		return nil
	case code/100 == 5, code == http.StatusRequestTimeout, code == http.StatusTooManyRequests:
		return fmt.Errorf("HTTP status %d", code)
	}
	return fmt.Errorf("%w: HTTP status %d", errRejected, answer.StatusCode)
}

// withoutURL returns the part of an HTTP client's error that cannot hold the URL. Other parts may
// quote the response, which may echo the request.
func withoutURL(err error) error {
	if network, ok := errors.AsType[*net.OpError](err); ok {
		return network
	}
	if certificate, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return certificate
	}
	for _, known := range []error{context.DeadlineExceeded, context.Canceled, http.ErrSchemeMismatch} {
		if errors.Is(err, known) {
			return known
		}
	}
	return errors.New("the server or the proxy has sent no valid HTTP response")
}

// runScript runs a program without a shell and without arguments. The program gets the event as one
// line on its standard input, and some fields in its environment. Its output is dropped.
func runScript(ctx context.Context, path string, e *Event) error {
	line, err := json.Marshal(e)
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, path)
	cmd.Dir, cmd.Stdin, cmd.WaitDelay = "/", bytes.NewReader(append(line, '\n')), scriptWait
	cmd.Env = []string{
		"PATH=" + scriptPath, "CLUSD_EVENT_ID=" + e.ID, "CLUSD_EVENT_KIND=" + e.Kind, "CLUSD_EVENT_SEVERITY=" + e.Severity,
		"CLUSD_EVENT_TEXT=" + e.Text,
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	// Starting a program can block on its file system, and a process in I/O ignores SIGKILL.
	// Neither may hold up a node that stops, so such a goroutine is abandoned.
	ended := make(chan error, 1)
	go func() { ended <- cmd.Run() }()
	select {
	case err = <-ended:
	case <-ctx.Done():
		select {
		case err = <-ended:
		case <-time.After(time.Second):
			err = ctx.Err()
		}
	}
	if err == nil || errors.Is(err, exec.ErrWaitDelay) {
		return nil
	}
	return fmt.Errorf("run %s: %w", path, cmp.Or(ctx.Err(), err))
}
