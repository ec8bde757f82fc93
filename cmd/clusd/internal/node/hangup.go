package node

import (
	"sync"

	"github.com/rs/zerolog"

	"clusd/internal/host/hangup"
)

// surviveHangups keeps SIGHUP from ending the process, and logs it until stop is called. It is no
// reload, because a closed terminal or log rotation must not install a new binary.
func surviveHangups(log zerolog.Logger) (stop func()) {
	received, done := hangup.Survive(), make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			select {
			case <-received:
				log.Info().Msg("ignored SIGHUP; to reload, run clusd reload")
			case <-done:
				return
			}
		}
	})
	return func() { close(done); wg.Wait() }
}
