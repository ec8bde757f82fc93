package eventhook

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"clusd/internal/api/alert"
	"clusd/internal/text/printable"
	"clusd/internal/text/redact"
)

// This file judges the answer of a webhook, and quotes its reason without the secret URL.

const (
	maxQuoteRunes = 200
	// A word of this length is hidden if it has a part of the URL in it.
	minPartBytes = 4
	// A word of this length is hidden if it is in a part of the URL, or has letters and digits.
	minTokenBytes = 8
	// A longer word is always hidden.
	maxWordBytes = 24
)

var (
	// teamsFailure matches the body with which a connector of Teams reports a failure.
	teamsFailure = regexp.MustCompile(`^(Webhook message delivery failed|Microsoft Teams endpoint returned)`)
	teamsStatus  = regexp.MustCompile(`HTTP error ([45]\d\d)\b`)
	wordPattern  = regexp.MustCompile(`[\pL\pN]+`)
)

// judgeAnswer returns nil if a webhook has accepted an event.
func judgeAnswer(to alert.Settings, status int, header http.Header, body string) error {
	body = strings.TrimSpace(strings.TrimPrefix(body, "\ufeff"))
	meant := status
	if status/100 == 2 {
		if meant = statusInBody(to.Format, body); meant == 0 {
			return nil
		}
	}
	text := fmt.Sprintf("HTTP status %d", status)
	if quote := quoteAnswer(body, to.Webhook); quote != "" {
		text += ": " + quote
	}
	if meant/100 == 5 || meant == http.StatusRequestTimeout || meant == http.StatusTooManyRequests {
		return busyError{text, retryAfter(header.Get("Retry-After"), time.Now())}
	}
	return fmt.Errorf("%w: %s", errRejected, text)
}

// statusInBody returns the status of a failure that a chat service reports as a success, or 0.
func statusInBody(format alert.Format, body string) int {
	if format == alert.Teams && teamsFailure.MatchString(body) {
		match := teamsStatus.FindStringSubmatch(body)
		if match == nil { // the connector has not reached Teams
			return http.StatusBadGateway
		}
		status, _ := strconv.Atoi(match[1]) // it has three digits
		return status
	}
	if format == alert.Slack { // its Web API answers so
		answer := struct{ OK bool }{OK: true}
		if json.Unmarshal([]byte(body), &answer) == nil && !answer.OK {
			return http.StatusBadRequest
		}
	}
	return 0
}

// quoteAnswer returns the beginning of a body as one printable line, or "" for a page of HTML. A
// server may echo the request in any encoding, so the quote is judged word by word.
func quoteAnswer(body, address string) string {
	u, err := url.Parse(address)
	if err != nil || strings.HasPrefix(body, "<") {
		return ""
	}
	password, _ := u.User.Password()
	login := base64.StdEncoding.EncodeToString([]byte(u.User.Username() + ":" + password))
	query, _ := url.QueryUnescape(u.RawQuery) // the raw form counts too
	secrets := []string{u.User.String(), u.User.Username(), password, login, u.RequestURI(), u.Path, query}
	parts := wordPattern.FindAllString(strings.ToLower(strings.Join(secrets, " ")), -1)
	body = redact.Filter{}.WithSecret(password).Apply(body)
	body = wordPattern.ReplaceAllStringFunc(body, func(word string) string {
		if mayBeSecret(strings.ToLower(word), parts) {
			return "***"
		}
		return word
	})
	return shorten(printable.String(strings.Join(strings.Fields(body), " ")), maxQuoteRunes)
}

// mayBeSecret reports whether a word may come from the parts of a URL. All are in lower case.
func mayBeSecret(word string, parts []string) bool {
	long := len(word) >= minTokenBytes
	mixed := strings.ContainsFunc(word, unicode.IsDigit) && strings.ContainsFunc(word, unicode.IsLetter)
	if long && mixed || len(word) > maxWordBytes {
		return true
	}
	return slices.ContainsFunc(parts, func(part string) bool {
		hasPart := len(part) >= minPartBytes && strings.Contains(word, part)
		inPart := long && strings.Contains(part, word)
		return word == part || hasPart || inPart
	})
}
