package httpapi

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"clusd/internal/frontend/httpapi/cookie"
	"clusd/msrpc/auth"
)

func TestSessions(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	u := f.as("")
	if response, _ := u.do("GET /groups", ""); !strings.Contains(strings.Join(response.Header.Values("WWW-Authenticate"), ","), "Negotiate,Basic") {
		t.Errorf("a client gets no challenge: %v", response.Header)
	}
	u.header.Set(scriptHeader, "test")
	if response, _ := u.do("GET /groups", ""); response.StatusCode != http.StatusUnauthorized || response.Header.Get("WWW-Authenticate") != "" {
		t.Errorf("a script gets the status %d and %v", response.StatusCode, response.Header)
	}
	u.want(401, "POST /session", `{"user":"admin","password":"wrong"}`, "is wrong")
	u.want(413, "POST /session", strings.Repeat(" ", maxSmallBody+1))
	response, _ := f.as("admin").do("POST /session", "")
	set := response.Header.Get("Set-Cookie")
	if !strings.HasSuffix(set, "; Path=/; HttpOnly; Secure; SameSite=Strict") {
		t.Errorf("cookie %s", set)
	}

	// A copy of the cookie ends with the logout.
	value, _, _ := strings.Cut(set, ";")
	u.header.Set("Cookie", value)
	stream := u.events()
	u.want(204, "DELETE /session", "")
	u.want(401, "GET /session", "", "log in again")
	stream.until("error", "log in again")

	byCookie, byPassword := f.browser("reader"), f.as("reader").events()
	f.ok(f.users.SetPassword("reader", "another"))
	byCookie.want(401, "GET /groups", "")
	byPassword.until("error", "log in again")
	f.ok(f.users.SetPassword("reader", password))
	byCookie.want(401, "GET /groups", "")
	byCookie = f.browser("reader")
	f.ok(f.users.Remove("reader"))
	byCookie.want(401, "GET /groups", "")
	if log := f.auditLog.String(); !strings.Contains(log, "authentication refused") || strings.Contains(log, password) {
		t.Errorf("audit log:\n%s", log)
	}
}

func TestSessionLimits(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	now := time.Now()
	store := &cookie.Store{DB: f.db, Accounts: f.users, Now: func() time.Time { return now }}
	create := func(sid string) string {
		now = now.Add(time.Second)
		token, _, err := store.Create(t.Context(), &auth.Identity{User: "ann", Domain: "LAB", SID: sid})
		f.ok(err)
		return token
	}
	other, oldest, second := create("S-1-5-21-1"), create("S-1-5-21-2"), create("S-1-5-21-2")
	for range cookie.MaxPerAccount - 1 {
		create("S-1-5-21-2")
	}
	for token, want := range map[string]error{other: nil, oldest: cookie.ErrEnded, second: nil, "guess": cookie.ErrEnded} {
		if _, err := store.Find(t.Context(), token); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
	now = now.Add(cookie.Lifetime)
	if _, err := store.Find(t.Context(), second); !errors.Is(err, cookie.ErrEnded) {
		t.Errorf("an expired session: %v", err)
	}
	postdated := create("S-1-5-21-1")
	now = time.Now()
	if _, err := store.Find(t.Context(), postdated); !errors.Is(err, cookie.ErrEnded) {
		t.Errorf("a session from a clock that was ahead: %v", err)
	}
}

func TestOtherSites(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	u := f.browser("admin")
	u.header.Del(scriptHeader)
	u.want(403, "POST /nodes/N1/pause", "", scriptHeader)
	for _, header := range [][2]string{{"Sec-Fetch-Site", "cross-site"}, {"Sec-Fetch-Site", "same-site"}, {"Origin", "https://other.example"}} {
		basic := f.as("admin")
		basic.header.Set(header[0], header[1])
		basic.want(403, "POST /nodes/N1/pause", "", "other sites")
		basic.want(403, "POST /session", "", "other sites")
	}
	u.want(200, "GET /nodes/N1", "", `"state":"Up"`)
	for _, path := range []string{"/", prefix + "/groups", prefix + "/nothing"} {
		response, err := f.as("").client.Get(f.url + path)
		f.ok(err)
		response.Body.Close()
		if h := response.Header; !strings.Contains(h.Get("Content-Security-Policy"), "default-src 'none'") || h.Get("X-Content-Type-Options") != "nosniff" {
			t.Errorf("%s: headers %v", path, h)
		}
	}
}
