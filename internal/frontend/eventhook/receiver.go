package eventhook

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"strconv"
	"syscall"
	"time"

	"clusd/internal/api/alert"
)

const (
	maxAnswerBytes = 64 << 10 // of a webhook's response
	maxRetryAfter  = 15 * time.Minute
	scriptPath     = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
	scriptWait     = 100 * time.Millisecond // for its standard input to close after it has ended
)

// exitTempFail is EX_TEMPFAIL of sysexits.h, with which a script asks for another attempt.
const exitTempFail = 75

var (
	// errRejected means that another attempt would fail too.
	errRejected = errors.New("the receiver has rejected the event")
	// errScriptRan means that a script may have done a part of its work, so it is not repeated
	// often.
	errScriptRan = errors.New("the script has failed")
)

// busyError is the refusal of a server that has named the time for the next attempt.
type busyError struct {
	text string
	wait time.Duration
}

func (e busyError) Error() string { return e.text }

// send makes one attempt to deliver an event to a script or a webhook. It returns when ctx ends.
// Its error has no secret.
func send(ctx context.Context, to alert.Settings, e *Event, now time.Time) error {
	if to.Script != "" {
		return runScript(ctx, to.Script, e)
	}
	body, err := webhookBody(to.Format, e, now)
	if err != nil {
		return err
	}
	return post(ctx, to, body)
}

// post sends JSON to a webhook. It follows no redirect.
func post(ctx context.Context, to alert.Settings, body []byte) error {
	return withTrust(func(roots *x509.CertPool) error {
		c := &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
		if roots != nil {
			secure := &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}
			c.Transport = &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true, TLSClientConfig: secure}
		}
		return postWith(ctx, c, to, body)
	})
}

func postWith(ctx context.Context, c *http.Client, to alert.Settings, body []byte) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, to.Webhook, bytes.NewReader(body))
	if err != nil {
		return withoutURL(err)
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("User-Agent", "clusd")
	answer, err := c.Do(request)
	if err != nil {
		return withoutURL(err)
	}
	defer answer.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(answer.Body, maxAnswerBytes)) // the status stands without it
	return judgeAnswer(to, answer.StatusCode, answer.Header, string(text))
}

// retryAfter returns the wait that a Retry-After header asks for, from 0 to maxRetryAfter.
func retryAfter(header string, now time.Time) time.Duration {
	var wait time.Duration
	if seconds, err := strconv.ParseUint(header, 10, 32); err == nil {
		wait = time.Duration(seconds) * time.Second
	}
	if at, err := http.ParseTime(header); err == nil {
		wait = at.Sub(now)
	}
	return min(max(wait, 0), maxRetryAfter)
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
	exit, exited := errors.AsType[*exec.ExitError](err)
	if ctx.Err() != nil || exited && exit.ExitCode() != exitTempFail {
		return fmt.Errorf("%w: run %s: %w", errScriptRan, path, cmp.Or(ctx.Err(), err))
	}
	return fmt.Errorf("run %s: %w", path, err)
}
