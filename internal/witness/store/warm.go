package store

import (
	"context"
	"net/http"
	"sync/atomic"
	"time"
)

// warmInterval limits how long the connection to S3 stays idle. Amazon closes it after about 5 s,
// and after 100 requests. A failover has no time for the handshakes of TCP and TLS.
const warmInterval = 3 * time.Second

// warmth tells keepWarm about the answers of a service.
type warmth struct {
	answered chan struct{} // holds a token after each successful answer
	closes   atomic.Int32  // consecutive answers that have closed their connection
}

func (w *warmth) record(answer *http.Response) {
	if answer.StatusCode/100 != 2 {
		return
	}
	if answer.Close {
		w.closes.Add(1)
	} else {
		w.closes.Store(0)
	}
	select {
	case w.answered <- struct{}{}:
	default:
	}
}

// keepWarm sends a HEAD request when the connection has been idle for interval, or the server has
// closed it, until ctx ends. It pauses after a failure, and for a server that closes every
// connection. It changes no state of the blob, so it may run beside an operation.
func (b *blob) keepWarm(ctx context.Context, interval time.Duration) {
	w := &b.service.warmth
	var due <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-w.answered:
			switch due = nil; w.closes.Load() {
			case 0:
				due = time.After(interval)
			case 1:
				due = time.After(0)
			}
		case <-due:
			limited, cancel := context.WithTimeout(ctx, operationTimeout)
			_, _ = b.service.do(limited, http.MethodHead, b.name, version{}, nil) // the next probe reports a failure
			cancel()
		}
	}
}
