//go:build system || long

package serving

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"sync"
	"testing"
	"time"

	"clusd/conformance/nodes"
)

// The client begins a request at every askEvery, whether or not the earlier ones have ended.
const (
	askEvery   = 50 * time.Millisecond
	askTimeout = 900 * time.Millisecond // less than TCP waits to repeat a lost request for a connection
)

// webClient asks one address without a break, and records the good answers.
type webClient struct {
	mu      sync.Mutex
	answers []answer
}

type answer struct {
	at   time.Time
	from string // the address of the node
}

// outage is a time without a good answer.
type outage struct{ began, ended time.Time }

func (o outage) length() time.Duration { return o.ended.Sub(o.began) }

func newClient(tb testing.TB, network *nodes.Network, address string) *webClient {
	tb.Helper()
	c := &webClient{}
	dial := func(ctx context.Context, kind, to string) (conn net.Conn, err error) {
		ctx, cancel := context.WithTimeout(ctx, askTimeout) // net/http lets a dial outlive its request
		defer cancel()
		err = network.Do(func() (failed error) {
			conn, failed = (&net.Dialer{}).DialContext(ctx, kind, to)
			return failed
		})
		return conn, err
	}
	web := &http.Client{Timeout: askTimeout, Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	var asking sync.WaitGroup
	asking.Go(func() {
		for ctx := tb.Context(); ctx.Err() == nil; nodes.Sleep(ctx, askEvery) {
			asking.Go(func() { c.ask(ctx, web, "http://"+net.JoinHostPort(address, port)) })
		}
	})
	tb.Cleanup(asking.Wait)
	return c
}

func (c *webClient) ask(ctx context.Context, web *http.Client, url string) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return
	}
	response, err := web.Do(request)
	if err != nil {
		return
	}
	defer response.Body.Close()
	if body, err := io.ReadAll(response.Body); err == nil && response.StatusCode == http.StatusOK {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.answers = append(c.answers, answer{time.Now(), string(body)})
	}
}

// await waits until the client has had answers without a break for some time, and returns the last.
func (c *webClient) await(tb testing.TB, steady time.Duration) (last answer) {
	tb.Helper()
	since := time.Now()
	nodes.Wait(tb, func() error {
		now := time.Now()
		if now.Sub(since) < steady || c.outages(now.Add(-steady), askTimeout/2) != nil {
			return errors.New("the client is not served")
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		last = c.answers[len(c.answers)-1]
		return nil
	})
	return last
}

// outages returns the times without an answer that last longer than least, and end after since. One
// that still lasts ends now.
func (c *webClient) outages(since time.Time, least time.Duration) (list []outage) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var last time.Time
	note := func(at time.Time) {
		if at.After(since) && at.Sub(last) > least {
			list = append(list, outage{last, at})
		}
		last = at
	}
	for _, a := range c.answers {
		note(a.at)
	}
	note(time.Now())
	return list
}

// longest returns the longest outage that has ended after since.
func (c *webClient) longest(since time.Time) (longest outage) {
	for _, o := range c.outages(since, 0) {
		if o.length() > longest.length() {
			longest = o
		}
	}
	return longest
}
