package wql

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"clusd/internal/winproto/cim"
)

// kind is the kind of a token.
type kind uint8

const (
	end    kind = iota
	name        // an identifier or keyword
	text        // a string, without its quotes and escapes
	number      // not validated yet
	braced      // an object path, without its braces
	symbol
)

type token struct {
	kind   kind
	text   string
	offset int // in bytes
}

// scanner splits a query into tokens.
type scanner struct {
	text, rest string
	token      token // the current token
	err        error // the first error
}

// fail records an error and skips the rest of the query.
func (s *scanner) fail(err error) {
	if s.err == nil {
		s.err = err
	}
	s.token, s.rest = token{}, ""
}

// expected fails at the current token. The message omits the token, which may be a secret.
func (s *scanner) expected(what string) {
	if s.err == nil {
		at := utf8.RuneCountInString(s.text[:s.token.offset]) + 1
		s.fail(cim.Errorf(cim.InvalidQuery, "invalid query: expected %s at character %d", what, at))
	}
}

func isNamePart(r rune) bool { return r == '_' || unicode.IsLetter(r) || unicode.IsDigit(r) }

// next advances to the next token.
func (s *scanner) next() {
	s.rest = strings.TrimLeftFunc(s.rest, unicode.IsSpace)
	s.token = token{offset: len(s.text) - len(s.rest)}
	first, size := utf8.DecodeRuneInString(s.rest)
	switch {
	case s.rest == "":
	case first == '\'' || first == '"':
		var ok bool
		s.token.kind = text
		if s.token.text, s.rest, ok = cim.CutString(s.rest); !ok {
			s.expected("a closing quote for the string")
		}
	case first == '{':
		s.scanPath()
	case first == '-' || first == '+' || '0' <= first && first <= '9':
		s.cut(number, strings.TrimLeftFunc(s.rest[size:], func(r rune) bool { return r == '.' || isNamePart(r) }))
		if _, ok := parseNumber(s.token.text); !ok {
			s.expected("a number")
		}
	case isNamePart(first):
		s.cut(name, strings.TrimLeftFunc(s.rest, isNamePart))
	case len(s.rest) >= 2 && operators[s.rest[:2]] != 0:
		s.cut(symbol, s.rest[2:])
	default:
		s.cut(symbol, s.rest[size:])
	}
}

// cut makes a token of everything before rest.
func (s *scanner) cut(k kind, rest string) {
	s.token.kind, s.token.text, s.rest = k, s.rest[:len(s.rest)-len(rest)], rest
}

// scanPath scans up to the closing brace. Braces in strings do not count.
func (s *scanner) scanPath() {
	s.rest = s.rest[1:]
	for rest, ok := s.rest, true; ok; {
		i := strings.IndexAny(rest, `}"'`)
		if i < 0 {
			break
		}
		if rest[i] == '}' {
			s.cut(braced, rest[i:])
			s.rest = s.rest[1:]
			return
		}
		_, rest, ok = cim.CutString(rest[i:])
	}
	s.expected("a closing brace for the path")
}
