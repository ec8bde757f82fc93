//go:build long

package resources

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"clusd/conformance/nodes"

	"clusd/conformance/soak"
)

// agent wraps the OCF agent for NGINX, giving each node its own configuration and PID file. The
// nodes share files and process IDs, and the agent kills processes by the name of that file.
const agent = `#!/bin/sh
if [ -n "$OCF_RESKEY_configfile" ]; then
	host=$(stat -Lc %i /proc/self/ns/net)
	sed "s,/pid;,/pid-$host;," "$OCF_RESKEY_configfile" >"$OCF_RESKEY_configfile-$host"
	OCF_RESKEY_configfile=$OCF_RESKEY_configfile-$host
fi
exec /usr/lib/ocf/resource.d/heartbeat/nginx "$@"
`

// nginx creates a group with an address and an NGINX that listens on it. kind is the resource type
// that runs NGINX.
func nginx(t *testing.T, c *nodes.Cluster, group, kind string, ip netip.Prefix) {
	t.Helper()
	dir, err := os.MkdirTemp(nodes.Dir(), "nginx") //nolint:usetesting // Sweep removes it after a killed run
	if err != nil {
		t.Fatal(err)
	}
	conf := filepath.Join(dir, "nginx.conf")
	text := fmt.Sprintf(`pid %[1]s/pid; error_log %[1]s/error.log; worker_processes 1; user root;
events { }
http { access_log off; client_body_temp_path %[1]s/b; proxy_temp_path %[1]s/p; fastcgi_temp_path %[1]s/f; uwsgi_temp_path %[1]s/u; scgi_temp_path %[1]s/s;
	server { listen %[2]s:80; location / { return 200 "served by NGINX\n"; } } }
`, dir, ip.Addr())
	if err := os.WriteFile(conf, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	property := "configfile=" + conf
	if kind == "Generic Application" {
		property = "CommandLine=/usr/sbin/nginx -g 'daemon off;' -c " + conf + " -e " + dir + "/error.log"
	}
	c.Group(t, group, ipv4(group+" IP", ip), nodes.Resource{
		Name: group + " Server", Type: kind, DependsOn: []string{group + " IP"}, Properties: []string{property},
	})
}

// visitor requests a page continuously, with a short timeout.
type visitor struct {
	wg   sync.WaitGroup
	stop context.CancelFunc

	mu      sync.Mutex // guards what follows
	served  int
	longest time.Duration // without an answer
	last    time.Time
}

const requestTimeout = 250 * time.Millisecond

// visit starts a visitor, which stops when the test ends.
func visit(t *testing.T, c *nodes.Cluster, ip netip.Addr) *visitor {
	t.Helper()
	ctx, stop := context.WithCancel(context.Background())
	v := &visitor{stop: stop, last: time.Now()}
	client := &http.Client{Timeout: requestTimeout, Transport: &http.Transport{
		DisableKeepAlives: true, // a new connection for each request
		DialContext: func(ctx context.Context, network, addr string) (conn net.Conn, err error) {
			err = c.Network.Do(func() (err error) {
				var d net.Dialer
				conn, err = d.DialContext(ctx, network, addr)
				return err
			})
			return conn, err
		},
	}}
	v.wg.Go(func() {
		for ctx.Err() == nil {
			v.note(get(ctx, client, "http://"+ip.String()+"/"))
		}
	})
	t.Cleanup(v.end)
	return v
}

func (v *visitor) end() {
	v.stop()
	v.wg.Wait()
}

func get(ctx context.Context, client *http.Client, url string) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	answer, err := client.Do(r)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err == nil && string(text) != "served by NGINX\n" {
		err = fmt.Errorf("the answer is %q", text)
	}
	return err
}

// note records the result of a request, and then pauses briefly to leave CPU time for the nodes.
func (v *visitor) note(err error) {
	v.mu.Lock()
	now := time.Now()
	if err == nil {
		v.longest = max(v.longest, now.Sub(v.last))
		v.served++
		v.last = now
	}
	v.mu.Unlock()
	hold := time.NewTimer(5 * time.Millisecond)
	<-hold.C
}

// wait waits for n more successful requests.
func (v *visitor) wait(t *testing.T, n int) {
	t.Helper()
	v.mu.Lock()
	until := v.served + n
	v.mu.Unlock()
	nodes.Wait(t, func() error {
		v.mu.Lock()
		defer v.mu.Unlock()
		if v.served < until {
			return fmt.Errorf("served %d times of %d", v.served, until)
		}
		return nil
	})
}

// takeOutage returns the longest time without an answer since its previous call.
func (v *visitor) takeOutage() time.Duration {
	v.mu.Lock()
	defer v.mu.Unlock()
	d := v.longest
	v.longest = 0
	return d
}

// NGINX serves at its address after every kind of failure, and the address is never on two nodes.
func TestNGINX(t *testing.T) {
	agents := sharedDir(t)
	if err := errors.Join(os.Mkdir(agents+"/heartbeat", 0o755), os.WriteFile(agents+"/heartbeat/nginx", []byte(agent), 0o755)); err != nil {
		t.Fatal(err)
	}
	c := nodes.Start(t, nodes.Options{Config: "resources:\n  ocf_dir: " + agents + "\n"})
	seen := nodes.Record(t, c.Network)
	for i, kind := range []string{"Generic Application", "ocf:heartbeat:nginx"} {
		t.Run(kind, func(t *testing.T) { serves(t, c, seen, kind, nodes.Free(0, 150+i)) })
	}
}

func serves(t *testing.T, c *nodes.Cluster, seen *nodes.Recorder, kind string, ip netip.Prefix) {
	t.Helper()
	group := "Web by " + strings.ReplaceAll(kind, ":", " ")
	everyNodeHas(t, c, kind)
	nginx(t, c, group, kind, ip)
	c.OnlineGroup(t, group)
	owner := c.WaitOnline(t, group, nil)
	v := visit(t, c, ip.Addr())
	v.wait(t, 10)
	v.takeOutage()
	for range soak.Rounds(t, 1, 20) {
		for _, round := range []struct {
			how string
			end func(was *nodes.Node) error
		}{
			{"planned move", func(was *nodes.Node) error { c.Move(t, group, others(c, was)[0]); return nil }},
			{"kill -9 of clusd", (*nodes.Node).Kill},
			{"power failure", (*nodes.Node).Crash},
		} {
			was := owner
			if err := round.end(was); err != nil {
				t.Fatal(err)
			}
			owner = c.WaitElsewhere(t, group, was)
			v.wait(t, 10)
			t.Logf("%s: no answer for %s at most", round.how, v.takeOutage())
			if !was.Running() {
				if err := was.Restart(); err != nil {
					t.Fatal(err)
				}
				c.WaitActive(t)
			}
		}
	}
	v.end()
	seen.Check(t, ip.Addr())
}
