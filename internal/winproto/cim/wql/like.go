package wql

import (
	"slices"

	"clusd/internal/api/names"
	"clusd/internal/winproto/cim"
)

// pattern is the right side of LIKE. It has the wildcards %, _, [abc], [a-c] and [^abc].
type pattern []element

// element matches one character, or any number of them if star is set.
type element struct {
	star    bool
	negated bool
	ranges  [][2]rune // of folded characters
}

func fold(s string) string { return names.Fold(s) }

func compileLike(source string) (pattern, error) {
	chars := []rune(fold(source))
	if len(chars) > maxLikeChars {
		return nil, cim.Errorf(cim.InvalidQuery, "the pattern of LIKE is longer than %d characters", maxLikeChars)
	}
	var p pattern
	for i := 0; i < len(chars); i++ {
		switch c := chars[i]; c {
		case '%':
			p = append(p, element{star: true})
		case '_':
			p = append(p, element{negated: true})
		case '[':
			n := slices.Index(chars[i+1:], ']')
			if n < 1 {
				return nil, cim.Errorf(cim.InvalidQuery, "the pattern of LIKE has an unclosed or empty [: write [[] for the character")
			}
			p = append(p, compileSet(chars[i+1:i+1+n]))
			i += n + 1
		default:
			p = append(p, element{ranges: [][2]rune{{c, c}}})
		}
	}
	return p, nil
}

// compileSet compiles the characters between brackets. WQL writes a range with - or =.
func compileSet(chars []rune) (e element) {
	if len(chars) > 1 && chars[0] == '^' {
		e.negated, chars = true, chars[1:]
	}
	for len(chars) > 0 {
		last := 0
		if len(chars) >= 3 && (chars[1] == '-' || chars[1] == '=') {
			last = 2
		}
		e.ranges, chars = append(e.ranges, [2]rune{chars[0], chars[last]}), chars[last+1:]
	}
	return e
}

func (e *element) matches(c rune) bool {
	return e.negated != slices.ContainsFunc(e.ranges, func(r [2]rune) bool { return r[0] <= c && c <= r[1] })
}

// matches reports whether the pattern matches all of s. It backtracks only to the last %, so the
// cost is at most the product of the two lengths.
func (p pattern) matches(s string) bool {
	chars := []rune(fold(s))
	at, star, resume := 0, -1, 0
	for i := 0; i < len(chars); {
		switch {
		case at < len(p) && p[at].star:
			star, resume = at, i
			at++
		case at < len(p) && p[at].matches(chars[i]):
			at++
			i++
		case star >= 0:
			resume++
			at, i = star+1, resume
		default:
			return false
		}
	}
	return !slices.ContainsFunc(p[at:], func(e element) bool { return !e.star })
}
