package console

import (
	"bytes"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// request calls the handler. The headers are pairs of name and value.
func request(method, path string, headers ...string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(method, "/", nil)
	r.URL.Path = path
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	w := httptest.NewRecorder()
	Handler().ServeHTTP(w, r)
	return w
}

func TestFiles(t *testing.T) {
	for path, want := range map[string]string{
		"/": "text/html", "/app.js": "text/javascript", "/app.css": "text/css",
		"/icon.svg": "image/svg+xml", "/licenses.txt": "text/plain",
	} {
		plain := request(http.MethodGet, path)
		if got := plain.Header().Get("Content-Type"); plain.Code != http.StatusOK || !strings.HasPrefix(got, want) {
			t.Errorf("%s: status %d and type %q, want 200 and %s", path, plain.Code, got, want)
		}
		packed := request(http.MethodGet, path, "Accept-Encoding", "br, gzip")
		if body, err := gunzip(packed.Body.Bytes()); err != nil || !bytes.Equal(body, plain.Body.Bytes()) {
			t.Errorf("%s: the compressed body differs from the plain one: %v", path, err)
		}
		tag := packed.Header().Get("ETag")
		if w := request(http.MethodGet, path, "Accept-Encoding", "gzip", "If-None-Match", tag); w.Code != http.StatusNotModified {
			t.Errorf("%s: status %d for a current ETag", path, w.Code)
		}
		if w := request(http.MethodGet, path, "If-None-Match", tag); w.Code != http.StatusOK {
			t.Errorf("%s: status %d for the ETag of another encoding", path, w.Code)
		}
	}
}

func TestRefusals(t *testing.T) {
	for _, path := range []string{"/missing", "/app.js.gz", "/../dist/app.js", "//", "/dist"} {
		if w := request(http.MethodGet, path); w.Code != http.StatusNotFound {
			t.Errorf("%s: status %d, want 404", path, w.Code)
		}
	}
	if w := request(http.MethodPost, "/"); w.Code != http.StatusMethodNotAllowed {
		t.Errorf("POST: status %d, want 405", w.Code)
	}
}

func TestAcceptsGzip(t *testing.T) {
	for header, want := range map[string]bool{
		"": false, "br": false, "gzip;q=0": false, "gzip;q=x": false, "x-gzipped": false,
		"gzip": true, "br, GZIP ; q=0.5": true,
	} {
		if got := acceptsGzip(header); got != want {
			t.Errorf("acceptsGzip(%q) = %t", header, got)
		}
	}
}

func FuzzAcceptsGzip(f *testing.F) {
	f.Add("br, gzip;q=0.5")
	f.Fuzz(func(t *testing.T, header string) {
		if acceptsGzip(header) && !strings.Contains(strings.ToLower(header), "gzip") {
			t.Errorf("%q does not list gzip", header)
		}
	})
}

func TestCompressedSize(t *testing.T) {
	const limit = 1_000_000
	entries, err := fs.ReadDir(dist, "dist")
	if err != nil {
		t.Fatal(err)
	}
	total := 0
	for _, e := range entries {
		total += request(http.MethodGet, "/"+strings.TrimSuffix(e.Name(), ".gz"), "Accept-Encoding", "gzip").Body.Len()
	}
	t.Logf("%d files, %d bytes compressed", len(entries), total)
	if total >= limit {
		t.Errorf("the console has %d bytes compressed, want less than %d", total, limit)
	}
}
