package node

import (
	"context"
	"fmt"
	"net"
	"os"
	"strings"
)

// The variables that a node reports when it serves, beside READY=1, in the
// protocol of sd_notify(3). systemd ignores them; clusd dev reads them.
const (
	NotifyCluster = "X_CLUSD_CLUSTER"
	NotifyEPM     = "X_CLUSD_EPM"
	NotifyRPC     = "X_CLUSD_RPC"
)

// NotifySocket is the variable that names the socket of whoever started this process and waits until it serves.
const NotifySocket = "NOTIFY_SOCKET"

// notifyReady tells whoever started this process that it serves now.
func notifyReady(vars map[string]string) error {
	var msg strings.Builder
	msg.WriteString("READY=1\n")
	for k, v := range vars {
		fmt.Fprintf(&msg, "%s=%s\n", k, v)
	}
	return notify(msg.String())
}

// notifyStop tells them at the end of ctx that the process is stopping, unless done was called before; done waits until it is told.
func notifyStop(ctx context.Context) (done func()) {
	told := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(told)
		_ = notify("STOPPING=1\n") // it stops all the same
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

// ParseNotify takes a datagram of notifyReady apart; nil unless it says READY=1.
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
