package node

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/netip"
	"syscall"
	"time"

	"clusd/clusdb"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
	"clusd/internal/host/controlsock"
)

// requestTimeout limits a request on the control socket. A write may have to wait for a leader.
const requestTimeout = 15 * time.Second

var (
	errNotRunning     = errors.New("is not running")
	errUnknownRequest = errors.New("the running clusd does not know this request: it is a witness or an earlier version")
)

// Call sends a request to the running node's control socket and decodes the reply into out.
func Call(ctx context.Context, c *config.Config, method, path string, in, out any) error {
	return callWithin(ctx, requestTimeout, c, method, path, in, out)
}

// callWithin is Call for a request that may take as long as limit.
func callWithin(ctx context.Context, limit time.Duration, c *config.Config, method, path string, in, out any) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	answer, err := send(ctx, c, method, path, in)
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return exit.Errorf(exit.Database, "the node with its state in %s has not answered within %s", c.Dir, limit)
	}
	if err != nil {
		return err
	}
	defer answer.Close()
	text, err := io.ReadAll(answer)
	if err != nil {
		return fmt.Errorf("ask the node: %w", err)
	}
	return json.Unmarshal(text, out)
}

// whyDown returns the likely reason why the node is not running, or how to start it. The
// error is a *controlsock.Wait if the node's process waits.
func whyDown(ctx context.Context, c *config.Config) error {
	if wait := controlsock.AskWait(ctx, c.Dir); wait != nil {
		return wait
	}
	if clusdb.Vacant(c.DatabaseDir()) {
		return errNoDatabase
	}
	if err := checkAddress(c.NodeAddress); err != nil {
		return err
	}
	if copied := copyRefusal(c); copied != nil {
		return fmt.Errorf("%w; %s", copied, copiedWait(copied).Advice)
	}
	return errors.New("systemctl restart clusd, or clusd run")
}

// send sends a request to the running node's control socket and returns the reply as a stream.
func send(ctx context.Context, c *config.Config, method, path string, in any) (io.ReadCloser, error) {
	return sendTo(ctx, c.ControlFile(), c, method, path, in)
}

// sendTo is send for any socket of the node.
func sendTo(ctx context.Context, socket string, c *config.Config, method, path string, in any) (io.ReadCloser, error) {
	body, err := json.Marshal(in)
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://clusd"+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	resp, err := controlsock.Client(socket).Do(req)
	switch {
	case errors.Is(err, fs.ErrPermission):
		return nil, exit.Errorf(exit.Access, "only root may access this node, whose state is in %s: use sudo", c.Dir)
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ECONNREFUSED):
		return nil, exit.Errorf(exit.Access, "the node with its state in %s %w: %w", c.Dir, errNotRunning, whyDown(ctx, c))
	case errors.Is(err, context.DeadlineExceeded):
		return nil, exit.Errorf(exit.Database, "the node with its state in %s has not answered within %s", c.Dir, requestTimeout)
	case err != nil:
		return nil, fmt.Errorf("ask the node: %w", err)
	case resp.StatusCode == http.StatusOK:
		return resp.Body, nil
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusNotFound {
		return nil, exit.Errorf(exit.Database, "%w", errUnknownRequest)
	}
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return nil, fmt.Errorf("ask the node: %w", err)
	}
	return nil, exit.Errorf(exit.Database, "the node says: %s", bytes.TrimSpace(text))
}

// CreateToken asks the running node for a join token that is valid for life.
func CreateToken(ctx context.Context, c *config.Config, life time.Duration) (token string, err error) {
	addr := netip.AddrPortFrom(c.NodeAddress, c.NodePort).String()
	return token, Call(ctx, c, http.MethodPost, "/token", tokenRequest{life, addr}, &token)
}
