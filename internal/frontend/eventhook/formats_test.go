package eventhook

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"clusd/internal/api/alert"
	"clusd/internal/api/application"
)

const markup = "<!channel> <https://x.test|a> & *b* [c](d) {{DATE(2027-01-01T00:00:00Z)}}"

func eventWith(text string) *Event {
	return &Event{
		Cluster: "C1", Severity: "error", Text: text, Reason: text, MoreIncidents: 80,
		Incidents: slices.Repeat([]application.Incident{{Text: text}}, maxIncidents),
	}
}

func TestChatFormats(t *testing.T) {
	e := &Event{Cluster: "C1", Severity: "error", Text: markup, Incidents: []application.Incident{{Text: "a\nb"}}, MoreIncidents: 2}
	const (
		escaped = "[C1] error: &lt;!channel&gt; &lt;https://x.test|a&gt; &amp; *b* [c](d) {{DATE(2027-01-01T00:00:00Z)}}"
		section = `{"type":"section","text":{"type":"plain_text","text":"`
		run     = `{"type":"RichTextBlock","inlines":[{"type":"TextRun","text":"`
	)
	rest := []string{"a; b.", "And 2 more: see clusctl incidents.", "Time: 0001-01-01T00:00:00Z"}
	for format, want := range map[alert.Format]string{ //nolint:exhaustive // those for chats
		alert.Slack: `{"text":"` + escaped + `","mrkdwn":false,"unfurl_links":false,"unfurl_media":false,"blocks":[` +
			section + strings.Join(append([]string{escaped}, rest...), `","emoji":false}},`+section) + `","emoji":false}}]}`,
		alert.Teams: `{"type":"message","attachments":[{"contentType":"application/vnd.microsoft.card.adaptive","content":{` +
			`"$schema":"http://adaptivecards.io/schemas/adaptive-card.json","type":"AdaptiveCard","version":"1.2","body":[` +
			run + `[C1] error: <!channel> <https://x.test|a> & *b* [c](d) { {DATE(2027-01-01T00:00:00Z)}}","weight":"Bolder"}]},` +
			run + strings.Join(rest, `"}]},`+run) + `"}]}]}}]}`,
	} {
		body, err := webhookBody(format, e, time.Now())
		if got := strings.TrimSpace(string(body)); err != nil || got != want {
			t.Errorf("%s: %v\ngot  %s\nwant %s", format, err, got, want)
		}
	}
}

// No text breaks a limit, or leaves markup that a service would follow.
func FuzzChatFormats(f *testing.F) {
	for _, seed := range []string{markup, "&", "😀", "\xff", `"`, "{{{TIME"} {
		f.Add(strings.Repeat(seed, 4000))
	}
	f.Fuzz(func(t *testing.T, text string) {
		slack, err := webhookBody(alert.Slack, eventWith(text), time.Now())
		check(t, err)
		teams, err := webhookBody(alert.Teams, eventWith(text), time.Now())
		check(t, err)
		if len(slack) > maxChatBytes || len(teams) > maxChatBytes || !json.Valid(teams) {
			t.Errorf("bodies of %d and %d bytes", len(slack), len(teams))
		}
		if strings.ContainsAny(string(slack), "<>") || strings.Contains(string(teams), "{{DATE") || strings.Contains(string(teams), "{{TIME") {
			t.Errorf("markup in %s or %s", slack, teams)
		}
		var body slackBody
		check(t, json.Unmarshal(slack, &body))
		for _, b := range body.Blocks {
			if n := len(utf16.Encode([]rune(b.Text.Text))); n == 0 || n > 3000 {
				t.Errorf("a block of %d characters", n)
			}
		}
	})
}
