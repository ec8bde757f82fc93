package healthcheck

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

var validChecks = map[string]Target{
	"8080":                            {Address: "127.0.0.1:8080"},
	"1":                               {Address: "127.0.0.1:1"},
	"65535":                           {Address: "127.0.0.1:65535"},
	strings.Repeat("/", 4096):         {Command: strings.Repeat("/", 4096)},
	" db.example:5432 ":               {Address: "db.example:5432"},
	"[::1]:80":                        {Address: "[::1]:80"},
	"TCP://192.0.2.1:25/":             {Address: "192.0.2.1:25"},
	"http://127.0.0.1":                {URL: "http://127.0.0.1"},
	"https://u:p@[::1]:8443/up?a=b":   {URL: "https://u:p@[::1]:8443/up?a=b"},
	"/usr/bin/curl http://127.0.0.1/": {Command: "/usr/bin/curl http://127.0.0.1/"},
	`"/opt/my app/check" now`:         {Command: `"/opt/my app/check" now`},
}

// Each value has the password hunter2 if it can.
var invalidChecks = map[string]string{
	" ":                           "give a URL",
	"curl -u a:hunter2 http://x/": "full path",
	"localhost:80/hunter2":        "give a URL",
	"0":                           "from 1 to 65535",
	"65536":                       "from 1 to 65535",
	"db:hunter2":                  "from 1 to 65535",
	":80":                         "the host must",
	"::1:80":                      "brackets",
	"tcp://db":                    "HOST:PORT",
	"ftp://a:hunter2@x/":          "must start with",
	"http://a:hunter2@/":          "the host must",
	"http://a:hunter2@x:99999/":   "from 1 to 65535",
	"http://a:hunter2@x:y/":       "not valid",
	"http://x/ --hunter2":         "%20",
	strings.Repeat("/", 4097):     "longer than",
}

func TestParse(t *testing.T) {
	for text, want := range validChecks {
		if got, err := Parse(text); err != nil || got != want {
			t.Errorf("%q: %+v, %v", text, got, err)
		}
	}
	for text, want := range invalidChecks {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%.40q: %v, want %q", text, err, want)
		}
	}
}

// A check that is accepted has one form, which the standard library can use.
func FuzzParse(f *testing.F) {
	for text := range validChecks {
		f.Add(text)
	}
	for text := range invalidChecks {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		target, err := Parse(text)
		switch {
		case err != nil:
			return
		case target == Target{URL: target.URL}:
			_, err = http.NewRequestWithContext(t.Context(), http.MethodGet, target.URL, nil)
		case target == Target{Address: target.Address}:
			_, _, err = net.SplitHostPort(target.Address)
		case target != Target{Command: target.Command}:
			err = errors.New("several forms")
		}
		if err != nil || target == (Target{}) {
			t.Errorf("%q: %+v, %v", text, target, err)
		}
	})
}

// briefly returns the context of an attempt that gets no answer.
func briefly(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	t.Cleanup(cancel)
	return ctx
}

func TestGet(t *testing.T) {
	var redirected atomic.Bool
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { redirected.Store(true) }))
	defer other.Close()
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/busy":
			http.Error(w, "hunter2", http.StatusServiceUnavailable)
		case "/away":
			http.Redirect(w, r, other.URL, http.StatusFound)
		case "/hang":
			<-r.Context().Done()
		case "/endless":
			for err := error(nil); err == nil; {
				_, err = w.Write(make([]byte, 4096))
			}
		case "/headers":
			w.Header().Set("Large", strings.Repeat("x", 2*maxAnswer))
		}
	})
	plain, secure, closed := httptest.NewServer(handler), httptest.NewTLSServer(handler), httptest.NewServer(handler)
	defer plain.Close()
	defer secure.Close()
	closed.Close()
	for url, want := range map[string]string{
		plain.URL: "", secure.URL: "", plain.URL + "/away": "", plain.URL + "/endless": "",
		plain.URL + "/busy":                            "HTTP status 503",
		plain.URL + "/headers":                         "the server's answer is not in the protocol of the URL",
		strings.Replace(plain.URL, "http", "https", 1): "the server's answer is not in the protocol of the URL",
		closed.URL + "/?token=hunter2":                 "connection refused",
	} {
		got := ""
		if err := Get(t.Context(), url); err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%s: %q, want %q", url, got, want)
		}
	}
	if err := Get(briefly(t), plain.URL+"/hang"); !errors.Is(err, ErrTimeout) {
		t.Errorf("a server that hangs: %v", err)
	}
	if redirected.Load() {
		t.Error("a redirect was followed")
	}
}

func TestStatusBounds(t *testing.T) {
	for status, passes := range map[int]bool{101: false, 200: true, 204: true, 399: true, 400: false, 404: false, 499: false, 500: false} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
		err := Get(t.Context(), server.URL)
		server.Close()
		if passes != (err == nil) || !passes && err.Error() != fmt.Sprint("HTTP status ", status) {
			t.Errorf("status %d: %v", status, err)
		}
	}
}

// The kernel accepts connections for a server that hangs.
func TestConnect(t *testing.T) {
	l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := l.Addr().String()
	go func() {
		if conn, failed := l.Accept(); failed == nil {
			_, _ = io.Copy(io.Discard, conn)
			conn.Close()
		}
	}()
	var p Port
	if err = p.Connect(t.Context(), address); err != nil {
		t.Errorf("a server that answers: %v", err)
	}
	if err = p.Connect(briefly(t), address); !errors.Is(err, ErrTimeout) {
		t.Errorf("a server that hangs: %v", err)
	}
	if err = new(Port).Connect(briefly(t), address); err != nil {
		t.Errorf("a server that has never reacted: %v", err)
	}
	l.Close()
	if err = p.Connect(t.Context(), address); err == nil || err.Error() != "connection refused" {
		t.Errorf("no server: %v", err)
	}
}

// A fault of the name servers or of the host says nothing about the service.
func TestUnknown(t *testing.T) {
	for cause, unknown := range map[error]bool{
		&net.DNSError{}: true, syscall.EMFILE: true, syscall.ENFILE: true, syscall.ENOMEM: true, syscall.ENOBUFS: true,
		syscall.EADDRNOTAVAIL: true, syscall.ECONNRESET: false, syscall.EHOSTUNREACH: false, io.EOF: false,
	} {
		if err := explain(t.Context(), &net.OpError{Err: cause}); err == nil || errors.Is(err, ErrUnknown) != unknown {
			t.Errorf("%v: %v", cause, err)
		}
	}
}
