package output

import (
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Limits on the reason for a failure, which is stored in the database.
const (
	QuotedLines   = 5    // lines that a reason quotes
	maxLineBytes  = 240  // of one line, before quoting
	maxQuoteBytes = 640  // of all quoted lines, with their separators
	maxReason     = 1024 // bytes of the cause and the quote together
)

const (
	quoteStart = "; last output: "
	separator  = ", "
	ellipsis   = "..."
)

// Quote appends the last of the given lines to the cause of a failure:
//
//	the program ended with exit status 3; last output: "reading config", "no such file"
//
// The lines are Go string literals, so the quote is safe wherever the cause is. Quote returns cause
// unchanged if it already contains all lines.
func Quote(cause string, lines []string) string {
	if !slices.ContainsFunc(lines, func(line string) bool { return !strings.Contains(cause, line) }) {
		return cause
	}
	var quoted []string
	size := 0
	for _, line := range slices.Backward(lines) {
		literal := strconv.Quote(shorten(line, maxLineBytes))
		if len(literal) > maxQuoteBytes/2 { // an escape takes up to 4 bytes for 1
			literal = strconv.Quote(shorten(line, maxLineBytes/4))
		}
		if size += len(literal) + len(separator); size > maxQuoteBytes || len(quoted) == QuotedLines {
			break
		}
		quoted = append(quoted, literal)
	}
	slices.Reverse(quoted)
	quote := quoteStart + strings.Join(quoted, separator)
	return shorten(cause, maxReason-len(quote)) + quote
}

// shorten cuts text to at most limit bytes, between two characters.
func shorten(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	end := limit - len(ellipsis)
	for end > 0 && !utf8.RuneStart(text[end]) {
		end--
	}
	return text[:end] + ellipsis
}

// Split undoes Quote. It returns text without the quote, and the quoted lines, escaped with Escape.
// The quote may stand anywhere in text. A line that was cut off stays part of the cause.
func Split(text string) (cause string, lines []string) {
	before, rest, found := strings.Cut(text, quoteStart)
	for found {
		literal, err := strconv.QuotedPrefix(strings.TrimPrefix(rest, separator))
		if err != nil || literal[0] != '"' {
			break
		}
		line, _ := strconv.Unquote(literal) // QuotedPrefix has checked it
		lines = append(lines, Escape(line))
		rest = strings.TrimPrefix(rest, separator)[len(literal):]
		found = strings.HasPrefix(rest, separator)
	}
	if lines == nil {
		return text, nil
	}
	return before + rest, lines
}
