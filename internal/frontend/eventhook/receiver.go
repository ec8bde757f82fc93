package eventhook

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os/exec"
	"syscall"
	"time"
)

const (
	maxAnswerBytes = 64 << 10 // of a webhook's response, which is read and dropped
	scriptPath     = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
	scriptWait     = 100 * time.Millisecond // for its standard input to close after it has ended
)

// errRejected means that another attempt would fail too.
var errRejected = errors.New("the receiver has rejected the event")

// Receiver is a destination of events.
type Receiver struct {
	Name string                                    // the same on all nodes
	Send func(ctx context.Context, e *Event) error // returns when ctx ends
}

// Webhook returns a receiver that posts each event to a URL. It follows no redirect.
func Webhook(address string) Receiver {
	c := &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	return Receiver{"webhook", func(ctx context.Context, e *Event) error {
		err := post(ctx, c, address, e)
		if withURL, ok := errors.AsType[*url.Error](err); ok {
			return withURL.Err // the URL often holds a secret
		}
		return err
	}}
}

func post(ctx context.Context, c *http.Client, address string, e *Event) error {
	body, err := json.Marshal(e)
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, address, bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("User-Agent", "clusd")
	answer, err := c.Do(request)
	if err != nil {
		return err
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

// Script returns a receiver that runs a program for each event, without a shell and without
// arguments. The program gets the event as one line on its standard input, and some fields in its
// environment. Its output is dropped.
func Script(path string) Receiver {
	return Receiver{"script", func(ctx context.Context, e *Event) error {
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
	}}
}
