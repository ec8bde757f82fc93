package node

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/rs/zerolog"

	"clusd/cmd/clusd/internal/config"
	"clusd/internal/host/controlsock"
)

// waitingGrace is how long an answer may take to leave when the wait ends, as the answer to the
// confirmation that ends it must.
const waitingGrace = 2 * time.Second

// stoppedWait is the wait of a process whose node a client has stopped.
var stoppedWait = controlsock.Wait{
	Reason: "a client has stopped it", Advice: "start it from a client, or run systemctl restart clusd", Command: "systemctl restart clusd",
}

// The steps of a start that can be slow.
var (
	openingWait  = passingWait("it opens its database, which it may have to recover first")
	guardianWait = passingWait("its guardian is starting, and first stops the resources of an earlier run")
)

// slowStep is how long a step of the start takes before it counts as a wait.
const slowStep = 3 * time.Second

func passingWait(reason string) controlsock.Wait {
	const command = "journalctl -u clusd"
	return controlsock.Wait{Reason: reason, Advice: "it continues by itself, and " + command + " shows its progress", Command: command}
}

// announceIfSlow announces a wait unless done is called within slowStep.
func announceIfSlow(c *config.Config, why controlsock.Wait, log zerolog.Logger) (done func()) {
	started := make(chan *waiting, 1)
	timer := time.AfterFunc(slowStep, func() { started <- startWaiting(c, why, nil, log) })
	return func() {
		if !timer.Stop() {
			(<-started).end()
		}
	}
}

// waiting tells systemd, clusd status and clusctl why a node does not serve, while its database
// and its control socket are closed.
type waiting struct {
	server *http.Server // nil if the socket could not be opened
	path   string
	done   chan struct{}
}

// startWaiting announces a wait until end is called. confirm, if not nil, serves clusd
// confirm-machine. A node without the socket waits all the same.
func startWaiting(c *config.Config, why controlsock.Wait, confirm http.HandlerFunc, log zerolog.Logger) *waiting {
	w := &waiting{path: waitingFile(c), done: make(chan struct{})}
	_ = notify("STATUS=waiting: " + why.Reason + "; " + why.Advice + "\n") // shown by systemctl status
	ln, err := listenLocally(w.path, "socket of a waiting node")
	if err != nil {
		log.Warn().Err(err).Msg("clusd status cannot ask why this node waits")
		return w
	}
	mux := http.NewServeMux()
	mux.HandleFunc(controlsock.WaitRoute, func(out http.ResponseWriter, _ *http.Request) { reply(out, why, nil) })
	if confirm != nil {
		mux.HandleFunc("POST "+confirmPath, confirm)
	}
	w.server = &http.Server{Handler: mux, ReadHeaderTimeout: time.Second}
	go func() {
		defer close(w.done)
		_ = w.server.Serve(ln) // ends with end
	}()
	return w
}

func waitingFile(c *config.Config) string { return filepath.Join(c.Dir, controlsock.WaitingName) }

func (w *waiting) end() {
	_ = notify("STATUS=\n")
	if w.server == nil {
		return
	}
	_ = os.Remove(w.path) // a leftover socket only refuses connections
	ctx, cancel := context.WithTimeout(context.Background(), waitingGrace)
	defer cancel()
	if w.server.Shutdown(ctx) != nil {
		_ = w.server.Close()
	}
	<-w.done
}
