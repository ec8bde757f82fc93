package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"

	"github.com/rs/zerolog"

	"clusd/clusdb"
)

// Variables that a node sends with READY=1, in the protocol of sd_notify(3). systemd ignores them,
// and clusd dev reads them.
const (
	NotifyCluster = "X_CLUSD_CLUSTER"
	NotifyEPM     = "X_CLUSD_EPM"
	NotifyRPC     = "X_CLUSD_RPC"
	NotifyHTTP    = "X_CLUSD_HTTP" // empty if the node does not serve the HTTP API
)

// NotifySocket is the environment variable that names the service manager's socket.
const NotifySocket = "NOTIFY_SOCKET"

// notifyReady notifies the service manager that this process is serving.
func notifyReady(vars map[string]string) error {
	var msg strings.Builder
	msg.WriteString("READY=1\n")
	for k, v := range vars {
		fmt.Fprintf(&msg, "%s=%s\n", k, v)
	}
	return notify(msg.String())
}

// notifyReadyAfterVotes is notifyReady once the votes have followed the start of this replica,
// because the administrator may stop another one next. It also notifies after a timeout or the end
// of ctx: the process may stay, and its unit would be starting for ever.
func notifyReadyAfterVotes(ctx context.Context, db *clusdb.DB, log zerolog.Logger, vars map[string]string) error {
	if os.Getenv(NotifySocket) == "" {
		return nil
	}
	if err := db.AwaitVotes(ctx); err != nil && ctx.Err() == nil && !errors.Is(err, clusdb.ErrClosed) {
		log.Warn().Err(err).Msg("started, but the cluster may survive fewer failures than it should: see clusd status")
	}
	return notifyReady(vars)
}

// notifyStop sends STOPPING=1 when ctx is done, unless done was called first. done waits for a
// notification in progress.
func notifyStop(ctx context.Context) (done func()) {
	told := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(told)
		_ = notify("STOPPING=1\n") // the node stops regardless
	})
	return func() {
		if !stop() {
			<-told
		}
	}
}

func notify(msg string) error {
	path := os.Getenv(NotifySocket)
	if path == "" {
		return nil
	}
	conn, err := net.Dial("unixgram", path)
	if err == nil {
		defer conn.Close()
		_, err = conn.Write([]byte(msg))
	}
	if err != nil {
		return fmt.Errorf("notify the service manager: %w", err)
	}
	return nil
}

// ParseNotify parses a notification. It returns nil unless the message contains READY=1.
func ParseNotify(msg []byte) map[string]string {
	vars := map[string]string{}
	for line := range strings.Lines(string(msg)) {
		if k, v, ok := strings.Cut(strings.TrimSpace(line), "="); ok {
			vars[k] = v
		}
	}
	if vars["READY"] != "1" {
		return nil
	}
	return vars
}
