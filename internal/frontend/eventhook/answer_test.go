package eventhook

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"clusd/internal/api/alert"
	"clusd/internal/text/printable"
)

const teamsError = "Webhook message delivery failed with error: Microsoft Teams endpoint returned HTTP error "

func TestAnswers(t *testing.T) {
	const rejected = "the receiver has rejected the event: HTTP status "
	for _, c := range []struct {
		format     alert.Format
		status     int
		body, want string
	}{
		{alert.Teams, 200, "1", "<nil>"},
		{alert.Teams, 202, "", "<nil>"},
		{alert.Teams, 200, "\ufeff" + teamsError + "403\r\n", rejected + "200: " + teamsError + "403"},
		{alert.Teams, 200, teamsError + "429", "HTTP status 200: " + teamsError + "429"},
		{alert.Teams, 200, "Webhook message delivery failed", "HTTP status 200: Webhook message delivery failed"},
		{alert.Slack, 200, "ok", "<nil>"},
		{alert.Slack, 200, `{"id":1}`, "<nil>"},
		{alert.Slack, 200, `{"ok":false,"error":"not_authed"}`, rejected + `200: {"ok":false,"error":"not_authed"}`},
		{alert.Slack, 410, "channel_is_archived", rejected + "410: channel_is_archived"},
		{alert.Slack, 404, "no_service", rejected + "404: no_service"},
		{alert.Alertmanager, 400, "\"bad label\"\n", rejected + `400: "bad label"`},
		{alert.OwnFormat, 200, `{"ok":false}`, "<nil>"},
		{alert.OwnFormat, 503, "too\n\x1b[2Jbusy", "HTTP status 503: too �[2Jbusy"},
		{alert.OwnFormat, 502, "<html>", "HTTP status 502"},
		{alert.OwnFormat, 500, strings.Repeat("ä ", maxAnswerBytes), "HTTP status 500: " + strings.Repeat("ä ", 99) + "ä…"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(c.status)
			_, _ = io.WriteString(w, c.body)
		}))
		to := alert.Settings{Webhook: server.URL + "/services/IncomingWebhook/T0/token", Format: c.format}
		err := send(t.Context(), to, eventWith("test"), time.Now())
		server.Close()
		if fmt.Sprint(err) != c.want || errors.Is(err, errRejected) != strings.HasPrefix(c.want, rejected) {
			t.Errorf("%q answers %d %.40q: %v", c.format, c.status, c.body, err)
		}
	}
}

func TestEchoedRequestIsHidden(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(http.StatusNotFound)
		_, password, _ := r.BasicAuth()
		fmt.Fprintln(w, "unknown", r.URL, url.QueryEscape(r.RequestURI), strings.ToUpper(r.URL.Path), r.URL.Path[:12])
		fmt.Fprintf(w, "%x %s %s %s", r.URL.Path, r.URL.Query().Get("sig"), r.Header.Get("Authorization"), password)
	}))
	defer server.Close()
	address := strings.Replace(server.URL, "//", "//me:$!$!@", 1) + "/x/hunterhunterhunter?sig=%73wordfish"
	got := strings.ToLower(fmt.Sprint(post(t.Context(), alert.Settings{Webhook: address}, nil)))
	if !strings.Contains(got, "404: unknown") || !strings.HasSuffix(got, "basic ***== ***") {
		t.Errorf("the quote is incomplete: %s", got)
	}
	for _, secret := range []string{"hunter", "wordfish", "$!", "68756e"} {
		if strings.Contains(got, secret) {
			t.Errorf("%q is in %s", secret, got)
		}
	}
}

func FuzzAnswer(f *testing.F) {
	f.Add(teamsError+"429 ", "\x00")
	f.Add(`{"ok":false,"error":"`, `"}`)
	f.Fuzz(func(t *testing.T, before, after string) {
		const token = "swordfish"
		for _, format := range []alert.Format{alert.Slack, alert.Teams} {
			to := alert.Settings{Webhook: "https://chat.example/" + token, Format: format}
			for _, status := range []int{http.StatusOK, http.StatusNotFound} {
				got := fmt.Sprint(judgeAnswer(to, status, nil, before+token+after))
				bounded := utf8.RuneCountInString(got) < maxQuoteRunes+60
				if strings.Contains(got, token) || got != printable.String(got) || !bounded {
					t.Errorf("%q", got)
				}
			}
		}
	})
}
