package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"clusd/internal/api/location"
	"clusd/internal/host/mounts"
)

const signature = "c2lnbmF0dXJl"

// mockBlobs stands in for a blob service that has a flaw.
type mockBlobs struct {
	flaw  string
	mu    sync.Mutex
	blobs map[string][]byte
	older map[string][]byte // the content before the last write
}

func (m *mockBlobs) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	etag := func(b []byte) string { return fmt.Sprintf(`"%x"`, crc32.ChecksumIEEE(b)) }
	m.mu.Lock()
	defer m.mu.Unlock()
	name, condition := r.URL.Path, r.Header.Get("If-Match")
	now, exists := m.blobs[name]
	matches := condition == "" || exists && condition == etag(now) || m.flaw == "ignores If-Match" || m.flaw == "revives" && !exists
	switch {
	case r.URL.Query().Get("sig") != signature:
		http.Error(w, "<Code>AuthenticationFailed</Code>"+r.URL.String(), http.StatusForbidden)
	case r.Method == http.MethodDelete:
		delete(m.blobs, name)
	case r.Method == http.MethodPut && !matches:
		w.WriteHeader(http.StatusPreconditionFailed)
	case r.Method == http.MethodPut:
		m.blobs[name], m.older[name] = body, now
		w.Header().Set("ETag", etag(body))
	case !exists:
		http.Error(w, "<Code>BlobNotFound</Code>", http.StatusNotFound)
	default:
		if m.flaw == "reads late" {
			now = m.older[name]
		}
		w.Header().Set("ETag", etag(now))
		w.Write(now)
	}
}

func newMock(flaw string) *mockBlobs {
	return &mockBlobs{flaw: flaw, blobs: map[string][]byte{}, older: map[string][]byte{}}
}

func serveMock(t *testing.T, h http.HandlerFunc) location.Location {
	t.Helper()
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	l, err := location.ParseCloud(server.URL + "/account")
	must(t, err)
	l.Token = "?sv=1&sig=" + signature
	return l
}

func TestFormatRefusesFlawedMocks(t *testing.T) {
	for flaw, want := range map[string]string{
		"": "", "ignores If-Match": "only one may succeed", "revives": "has been deleted", "reads late": "did not return the last write",
	} {
		m := newMock(flaw)
		err := openHere(serveMock(t, m.ServeHTTP)).Format(t.Context(), []byte("image"))
		blobs := 0
		if want != "" {
			wantError(t, err, want)
		} else if blobs = 1; err != nil {
			t.Error(err)
		}
		if len(m.blobs) != blobs {
			t.Errorf("a server that %s has %d blobs afterwards, want %d", flaw, len(m.blobs), blobs)
		}
	}
}

func TestMockGetsNoSecondWriteAfterAnUnknownOutcome(t *testing.T) {
	for name, fail := range map[string]func(http.ResponseWriter){
		"hang-up": func(http.ResponseWriter) { panic(http.ErrAbortHandler) },
		"500":     func(w http.ResponseWriter) { w.WriteHeader(http.StatusInternalServerError) },
		"redirect": func(w http.ResponseWriter) {
			w.Header().Set("Location", "/b")
			w.WriteHeader(http.StatusTemporaryRedirect)
		},
	} {
		m := newMock("")
		var failing atomic.Bool
		var writes atomic.Int32
		store := openHere(serveMock(t, func(w http.ResponseWriter, r *http.Request) {
			if !failing.Load() || r.Method != http.MethodPut {
				m.ServeHTTP(w, r)
				return
			}
			writes.Add(1)
			fail(w)
		}))
		must(t, store.Format(t.Context(), []byte("image")))
		failing.Store(true)
		if _, err := store.Exchange(t.Context(), 1, []byte("x"), 5); err == nil || writes.Load() != 1 || strings.Contains(err.Error(), signature) {
			t.Errorf("%s: %d writes, %v", name, writes.Load(), err)
		}
	}
}

func TestErrorsOfAMockHideTheSignature(t *testing.T) {
	l := serveMock(t, newMock("").ServeHTTP)
	l.Token = "sig=wrong-signature"
	_, err := open(t, l).Read(t.Context(), 1)
	if wantError(t, err, "403 Forbidden (AuthenticationFailed)"); strings.Contains(err.Error(), "wrong-signature") {
		t.Error(err)
	}
}

// The first read of a child survives the caller's deadline, but its result answers no later read.
func TestSlowFirstReadOfAMockIsNotReused(t *testing.T) {
	var requests atomic.Int32
	arrived, release := make(chan struct{}), make(chan struct{})
	s := open(t, serveMock(t, func(w http.ResponseWriter, _ *http.Request) {
		n := requests.Add(1)
		if n == 1 {
			close(arrived)
			<-release
		}
		w.Header().Set("ETag", "1")
		fmt.Fprint(w, n)
	}))
	c := s.(*remote).child
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	go func() { <-arrived; cancel() }()
	_, err := s.Read(ctx, 1)
	close(release)
	if !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	if image, failed := s.Read(t.Context(), 1); string(image) != "2" || s.(*remote).child != c {
		t.Errorf("read %q, %v; same process: %v", image, failed, s.(*remote).child == c)
	}
}

// This test connects to nothing.
func TestCheckHost(t *testing.T) {
	for host, refused := range map[string]bool{
		"169.254.0.1": true, "::ffff:169.254.0.1": true, "fe80::1%eth0": true, "fd00:ec2::254": true, "127.0.0.1": false, "s3.example": false,
	} {
		if err := checkHost(host); (err != nil) != refused {
			t.Errorf("%s: %v", host, err)
		}
	}
}

func FuzzParsers(f *testing.F) {
	f.Add([]byte("\x00\x00\x00\x00\x01x"))
	f.Add([]byte("<Error><Code>NoSuchKey</Code></Error>"))
	f.Add([]byte("1 0 0:1 / / rw - cifs //s/a rw,nolease\n"))
	f.Add(treeConnectResponse(1))
	f.Fuzz(func(t *testing.T, b []byte) {
		if text := parseRefusal(http.StatusForbidden, b).Error(); len(text) > 200 || strings.ContainsAny(text, "\n\x1b") {
			t.Errorf("the error is %q", text)
		}
		announcesDFS(b)
		mountFlaws(findMount("mnt_id:\t1\n", mounts.Parse(string(b))))
		var header reply
		var again bytes.Buffer
		if data, err := readFrame(bytes.NewReader(b), &header); err == nil && (writeFrame(&again, header, data) != nil || !bytes.HasPrefix(b, again.Bytes())) {
			t.Errorf("the frame %x became %x", b, again.Bytes())
		}
	})
}
