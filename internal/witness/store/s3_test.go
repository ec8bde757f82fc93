package store

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"clusd/internal/api/location"
)

// mockS3 puts a mockBlobs behind the dialect of an S3 server.
type mockS3 struct {
	blobs        *mockBlobs
	condition    func(sent string) string // returns the If-Match that takes effect
	dropMetadata bool

	mu       sync.Mutex
	metadata map[string]string // by path
}

func (m *mockS3) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if sent := r.Header.Get("If-Match"); sent != "" {
		r.Header.Set("If-Match", m.condition(sent))
	}
	r.URL.RawQuery = "sig=" + signature
	answer := httptest.NewRecorder()
	m.blobs.ServeHTTP(answer, r)
	if r.Method == http.MethodPut && answer.Code == http.StatusOK && !m.dropMetadata {
		m.metadata[r.URL.Path] = r.Header.Get(bareHeader)
	} else if r.Method == http.MethodGet {
		w.Header().Set(bareHeader, m.metadata[r.URL.Path])
	}
	w.Header().Set("ETag", answer.Header().Get("ETag"))
	w.WriteHeader(answer.Code)
	io.Copy(w, answer.Body)
}

func newMockS3(flaw string, condition func(string) string) *mockS3 {
	return &mockS3{blobs: newMock(flaw), condition: condition, metadata: map[string]string{}}
}

func bucketAt(t *testing.T, server *httptest.Server) location.Location {
	t.Helper()
	t.Cleanup(server.Close)
	l, err := location.ParseCloud("s3://bucket?endpoint=" + server.URL)
	must(t, err)
	l.User, l.Key = "id", "key"
	return l
}

// The ways in which servers read If-Match.
func needsQuotes(sent string) string { return sent }
func addsQuotes(sent string) string  { return `"` + sent + `"` }
func ignoresBare(sent string) string {
	if strings.HasPrefix(sent, `"`) {
		return "no match"
	}
	return ""
}

func TestMockThatMatchesOnlyBareETags(t *testing.T) {
	m := newMockS3("", addsQuotes)
	l := bucketAt(t, httptest.NewServer(m))
	must(t, openHere(l).Format(t.Context(), []byte("-----")))
	// Neither node has run the test. From its second write on, each has an outdated ETag.
	nodes := []medium{openHere(l), openHere(l)}
	for i, want := range []string{"x----", "xx---", "xxx--", "xxxx-"} {
		if image, err := nodes[i%2].Exchange(t.Context(), i, []byte("x"), 5); string(image) != want {
			t.Fatalf("write %d: %q, %v", i, image, err)
		}
	}
	m.mu.Lock()
	m.condition = needsQuotes
	m.mu.Unlock()
	_, err := nodes[0].Exchange(t.Context(), 4, []byte("x"), 5)
	wantError(t, err, "remove the witness and set it again")
}

func TestBareETagsMustPassTheWholeTest(t *testing.T) {
	forgetful := newMockS3("", addsQuotes)
	forgetful.dropMetadata = true
	for want, m := range map[string]*mockS3{
		"only one may succeed":           newMockS3("", ignoresBare),
		"has been deleted":               newMockS3("revives", addsQuotes),
		"although their ETag is current": newMockS3("", func(string) string { return "no match" }),
		"does not keep the metadata":     forgetful,
	} {
		wantError(t, openHere(bucketAt(t, httptest.NewServer(m))).Format(t.Context(), []byte("image")), want)
		if len(m.blobs.blobs) != 0 {
			t.Errorf("%s: %d blobs are left", want, len(m.blobs.blobs))
		}
	}
}

// The server refuses every ETag after the format, and would take a bare one for no condition.
func TestExchangeNeverTriesAnUntestedForm(t *testing.T) {
	m := newMockS3("", needsQuotes)
	store := openHere(bucketAt(t, httptest.NewServer(m)))
	must(t, store.Format(t.Context(), []byte("image")))
	m.mu.Lock()
	m.condition = ignoresBare
	m.mu.Unlock()
	_, err := store.Exchange(t.Context(), 0, []byte("x"), 5)
	wantError(t, err, "although their ETag is current")
}

func TestConnectionToAMockIsKeptWarm(t *testing.T) {
	var heads, connections atomic.Int32
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if w.Header().Set("ETag", "1"); r.Method == http.MethodHead {
			heads.Add(1)
		} else {
			w.Header().Set("Connection", "close")
		}
	}))
	server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			connections.Add(1)
		}
	}
	server.Start()
	l := bucketAt(t, server)
	warm := func(interval time.Duration) {
		b := openHere(l).(*blob)
		go b.keepWarm(t.Context(), interval)
		_, err := b.Read(t.Context(), 1)
		must(t, err)
	}
	warm(time.Hour)
	waitFor(t, "a connection in place of the closed one", func() bool { return heads.Load() == 1 })
	warm(time.Millisecond)
	waitFor(t, "requests on the idle connection", func() bool { return heads.Load() > 5 })
	if n := connections.Load(); n != 4 {
		t.Errorf("two nodes have made %d connections, want 4", n)
	}
}
