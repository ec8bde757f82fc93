package probe

import (
	"context"
	"errors"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"clusd/internal/cluster/validate"
)

func TestConnectOutlastsReload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			purpose validate.Purpose
			closed  time.Duration
			want    error
		}{
			{"", 2 * time.Second, nil},
			{"", time.Minute, syscall.ECONNREFUSED},
			{validate.ForAddress, time.Second, syscall.ECONNREFUSED}, // the refusal is the answer
		} {
			began := time.Now()
			dial := func(context.Context, string, string) (net.Conn, error) {
				if time.Since(began) < c.closed {
					return nil, syscall.ECONNREFUSED
				}
				return &net.TCPConn{}, nil
			}
			if _, err := connect(t.Context(), dial, validate.Target{Purpose: c.purpose}); !errors.Is(err, c.want) {
				t.Errorf("%+v: got %v", c, err)
			}
		}
	})
}
