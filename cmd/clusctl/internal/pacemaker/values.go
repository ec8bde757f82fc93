package pacemaker

import (
	"cmp"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// infinity is Pacemaker's highest score. It makes a constraint mandatory.
const infinity = 1_000_000

// The spellings of Pacemaker's booleans.
var (
	yes = []string{"true", "yes", "on", "y", "1"}
	no  = []string{"false", "no", "off", "n", "0"}
)

func parseScore(s string) (int, bool) {
	switch strings.ToUpper(s) {
	case "INFINITY", "+INFINITY":
		return infinity, true
	case "-INFINITY":
		return -infinity, true
	}
	n, err := strconv.ParseInt(s, 10, 64)
	return int(max(-infinity, min(n, infinity))), err == nil
}

// addScores adds as Pacemaker does: -INFINITY outweighs everything.
func addScores(a, b int) int {
	if a == -infinity || b == -infinity {
		return -infinity
	}
	if a == infinity || b == infinity {
		return infinity
	}
	return max(-infinity, min(a+b, infinity))
}

var timeSyntax = regexp.MustCompile(`^(?:pt)?(\d{1,9}) *(ms|msec|s|sec|m|min|h|hr|)$`)

// parseTime returns a time such as 30, 500ms, 2min or PT1H in milliseconds.
func parseTime(s string) (uint32, bool) {
	m := timeSyntax.FindStringSubmatch(strings.ToLower(strings.TrimSpace(s)))
	if m == nil {
		return 0, false
	}
	unit := map[string]string{"": "s", "msec": "ms", "sec": "s", "min": "m", "hr": "h"}[m[2]]
	d, err := time.ParseDuration(m[1] + cmp.Or(unit, m[2]))
	return uint32(d.Milliseconds()), err == nil && d.Milliseconds() < math.MaxUint32
}

// settings holds nvpair elements by name. The first of a name is in effect, and overrides the others.
type settings map[string][]*element

// settingsOf collects the sets of one kind from the owners, of which the first has precedence. A set
// with a rule applies only at times, so it stays unused.
func (c *converter) settingsOf(kind string, owners ...*element) settings {
	all := settings{}
	for _, owner := range owners {
		var sets []*element
		for _, child := range owner.children {
			if c.spend(1) && child.name == kind && c.spend(len(c.follow(child).children)) && !c.follow(child).has("rule") {
				sets = append(sets, c.use(child))
			}
		}
		slices.SortStableFunc(sets, func(a, b *element) int { return cmp.Compare(scoreOf(b), scoreOf(a)) })
		for _, set := range sets {
			set.get("score")
			for _, child := range set.children {
				if pair := c.follow(child); child.name == "nvpair" && pair.name == "nvpair" {
					child.settled = child.settled || pair != child // the referenced pair is reported
					name := cmp.Or(child.peek("name"), pair.peek("name"))
					all[name] = append(all[name], pair)
				}
			}
		}
	}
	return all
}

func scoreOf(set *element) int {
	score, _ := parseScore(set.peek("score"))
	return score
}

// peek returns the value in effect, or "".
func (s settings) peek(name string) string {
	if pairs := s[name]; pairs != nil {
		return pairs[0].peek("value")
	}
	return ""
}

// take is like peek, and marks the setting as used.
func (s settings) take(name string) string {
	for _, pair := range s[name] {
		pair.settled = true
	}
	return s.peek(name)
}

// accept marks the setting as used if it has one of the values, and reports that.
func (s settings) accept(name string, values ...string) bool {
	ok := oneOf(s.peek(name), values...)
	if ok {
		s.take(name)
	}
	return ok
}

// follow returns the element that e refers to with id-ref, or else e.
func (c *converter) follow(e *element) *element {
	if target := c.byID[e.peek("id-ref")]; target != nil && target.name == e.name {
		return target
	}
	return e
}

// use is like follow, and marks both elements as used.
func (c *converter) use(e *element) *element {
	target := c.follow(e)
	if target != e {
		e.get("id-ref")
	}
	e.used, target.used = true, true
	return target
}
