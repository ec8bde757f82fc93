// Package duration reads and writes lengths of time as administrators type them.
package duration

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strings"
	"time"
)

// Day has 24 hours, whatever the clocks do.
const Day = 24 * time.Hour

// Examples shows the syntax in messages.
const Examples = "500ms, 90s, 5m, 2h or 7d"

var (
	errSyntax  = errors.New("write a time with its unit, such as " + Examples)
	errTooLong = errors.New("the time is longer than 292 years")
)

// term matches one number with its unit. Of two units with the same start, the longer comes first.
var term = regexp.MustCompile(`^([0-9]+(?:\.[0-9]+)?) ?(ms|min|us|ns|m|s|h|d) ?`)

// Parse accepts all that time.ParseDuration does. It adds the units d and min, and allows a space
// before and after a unit, as in "1d 12h" and "5 min".
func Parse(text string) (time.Duration, error) {
	if d, err := time.ParseDuration(text); err == nil {
		return d, nil
	}
	var sum time.Duration
	for {
		m := term.FindStringSubmatch(text)
		if m == nil {
			return 0, errSyntax
		}
		d, fits := parseTerm(m[1], m[2])
		if !fits || d > math.MaxInt64-sum {
			return 0, errTooLong
		}
		sum += d
		text = text[len(m[0]):]
		if text == "" {
			return sum, nil
		}
	}
}

func parseTerm(number, unit string) (d time.Duration, fits bool) {
	const hoursPerDay = 24
	switch unit {
	case "d":
		hours, err := time.ParseDuration(number + "h")
		return hours * hoursPerDay, err == nil && hours <= math.MaxInt64/hoursPerDay
	case "min":
		unit = "m"
	}
	d, err := time.ParseDuration(number + unit)
	return d, err == nil
}

// Format writes a time without its parts that are zero, such as 5m or 1d12h. Parse accepts the
// result.
func Format(d time.Duration) string {
	if d <= 0 {
		return d.String()
	}
	var text strings.Builder
	for _, unit := range []struct {
		size time.Duration
		name string
	}{{Day, "d"}, {time.Hour, "h"}, {time.Minute, "m"}} {
		if d >= unit.size {
			fmt.Fprintf(&text, "%d%s", int64(d/unit.size), unit.name)
			d %= unit.size
		}
	}
	if d > 0 {
		text.WriteString(strings.Replace(d.String(), "µ", "u", 1))
	}
	return text.String()
}
