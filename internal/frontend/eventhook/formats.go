package eventhook

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"clusd/internal/api/alert"
	"clusd/internal/text/printable"
)

// This file words events for people, and gives them the shapes that chat services expect.

const (
	maxChatIncidents = 10
	// maxChatRunes limits a paragraph. Slack allows 3000 characters, and an escape takes up to 5.
	maxChatRunes = 590
	// maxChatBytes limits a body. Teams allows 28 KB, and counts in an encoding of its own.
	maxChatBytes = 12 << 10
)

// webhookBody returns an event in a format.
func webhookBody(format alert.Format, e *Event, now time.Time) ([]byte, error) {
	switch format {
	case alert.OwnFormat:
		return json.Marshal(e)
	case alert.Slack:
		return chatBody(e, slackMessage)
	case alert.Teams:
		return chatBody(e, teamsMessage)
	case alert.Alertmanager:
		return json.Marshal(alertsOf(e, now))
	}
	return nil, fmt.Errorf("%w: this version of clusd lacks its format", errRejected)
}

// title returns the line with which a message begins.
func (e *Event) title() string {
	return printable.String("[" + e.Cluster + "] " + e.Severity + ": " + e.Text)
}

// incidentLines describes the first incidents of an event, and counts the others.
func (e *Event) incidentLines(limit int) (lines []string) {
	shown := e.Incidents[:min(len(e.Incidents), limit)]
	for i := range shown {
		lines = append(lines, printable.String(shown[i].Text)+".")
	}
	if more := len(e.Incidents) - len(shown) + e.MoreIncidents; more > 0 {
		lines = append(lines, fmt.Sprintf("And %d more: see clusctl incidents.", more))
	}
	return lines
}

// reasonLines returns the reason of an event, if it has one.
func (e *Event) reasonLines() []string {
	if e.Reason == "" {
		return nil
	}
	return []string{"Reason: " + printable.String(e.Reason)}
}

// chatBody encodes an event with as many incidents as fit. The first paragraph is the title.
func chatBody[Message any](e *Event, shape func(paragraphs []string) Message) ([]byte, error) {
	for limit := maxChatIncidents; ; limit-- {
		paragraphs := append([]string{e.title()}, e.reasonLines()...)
		paragraphs = append(paragraphs, e.incidentLines(limit)...)
		paragraphs = append(paragraphs, "Time: "+e.Time.Format(time.RFC3339))
		for i := range paragraphs {
			paragraphs[i] = shorten(paragraphs[i], maxChatRunes)
		}
		var body bytes.Buffer
		encoder := json.NewEncoder(&body)
		encoder.SetEscapeHTML(false)
		err := encoder.Encode(shape(paragraphs))
		if err != nil || body.Len() <= maxChatBytes || limit == 0 {
			return body.Bytes(), err
		}
	}
}

type (
	slackBody struct {
		Text        string       `json:"text"` // for notifications
		Markup      bool         `json:"mrkdwn"`
		UnfurlLinks bool         `json:"unfurl_links"`
		UnfurlMedia bool         `json:"unfurl_media"`
		Blocks      []slackBlock `json:"blocks"`
	}
	slackBlock struct {
		Type string    `json:"type"`
		Text slackText `json:"text"`
	}
	slackText struct {
		Type  string `json:"type"`
		Text  string `json:"text"`
		Emoji bool   `json:"emoji"`
	}
)

// slackMessage uses plain text, which has no markup. Mentions and links need the escaped
// characters.
func slackMessage(paragraphs []string) slackBody {
	escape := strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;").Replace
	body := slackBody{Text: escape(paragraphs[0])}
	for _, text := range paragraphs {
		body.Blocks = append(body.Blocks, slackBlock{Type: "section", Text: slackText{Type: "plain_text", Text: escape(text)}})
	}
	return body
}

type (
	teamsBody struct {
		Type        string            `json:"type"`
		Attachments []teamsAttachment `json:"attachments"`
	}
	teamsAttachment struct {
		ContentType string       `json:"contentType"`
		Content     adaptiveCard `json:"content"`
	}
	adaptiveCard struct {
		Schema  string          `json:"$schema"`
		Type    string          `json:"type"`
		Version string          `json:"version"`
		Body    []richTextBlock `json:"body"`
	}
	richTextBlock struct {
		Type    string    `json:"type"`
		Inlines []textRun `json:"inlines"`
	}
	textRun struct {
		Type   string `json:"type"`
		Text   string `json:"text"`
		Weight string `json:"weight,omitempty"`
	}
)

// teamsMessage uses text runs, which have no Markdown. They still evaluate two functions.
func teamsMessage(paragraphs []string) teamsBody {
	disarm := strings.NewReplacer("{{DATE", "{ {DATE", "{{TIME", "{ {TIME").Replace
	card := adaptiveCard{Schema: "http://adaptivecards.io/schemas/adaptive-card.json", Type: "AdaptiveCard", Version: "1.2"}
	for _, text := range paragraphs {
		card.Body = append(card.Body, richTextBlock{Type: "RichTextBlock", Inlines: []textRun{{Type: "TextRun", Text: disarm(text)}}})
	}
	card.Body[0].Inlines[0].Weight = "Bolder"
	return teamsBody{Type: "message", Attachments: []teamsAttachment{{ContentType: "application/vnd.microsoft.card.adaptive", Content: card}}}
}
