package controlsock

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"time"
)

// WaitingName is a third socket. It exists only while the process of a node waits for something
// without its database, so that the control socket is closed.
const WaitingName = "waiting.sock"

// WaitRoute is the request for the Wait, as a pattern of http.ServeMux.
const WaitRoute = "GET /wait"

// Wait says why a node does not serve, and what ends that.
type Wait struct {
	Reason  string `json:"reason"`
	Advice  string `json:"advice"`  // names Command
	Command string `json:"command"` // to be run as root on the node
}

func (w *Wait) Error() string { return "it waits, because " + w.Reason + "; " + w.Advice }

// Client returns an HTTP client for the socket at path. It ignores the host of a URL.
func Client(path string) *http.Client {
	return &http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(ctx context.Context, _, _ string) (net.Conn, error) { return Dial(ctx, path) },
	}}
}

// AskWait returns what the node with the given directory waits for, or nil if it does not say.
func AskWait(ctx context.Context, dir string) *Wait {
	const timeout, maxAnswer = 2 * time.Second, 64 << 10
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://clusd/wait", http.NoBody)
	if err != nil {
		return nil
	}
	answer, err := Client(filepath.Join(dir, WaitingName)).Do(request)
	if err != nil {
		return nil
	}
	defer answer.Body.Close()
	var w Wait
	if json.NewDecoder(io.LimitReader(answer.Body, maxAnswer)).Decode(&w) != nil {
		return nil
	}
	return &w
}
