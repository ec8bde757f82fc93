package regf

import (
	"errors"
	"fmt"
	"slices"
	"unicode/utf16"
	"unicode/utf8"

	"clusd/internal/text/regname"
)

// name is the name of a key or value in UTF-16 code units.
type name []uint16

// toName converts generalized UTF-8. It reports false if s is not valid.
func toName(s string) (name, bool) {
	n := make(name, 0, len(s))
	for s != "" {
		r, size := utf8.DecodeRuneInString(s)
		if r != utf8.RuneError || size > 1 {
			n, s = utf16.AppendRune(n, r), s[size:]
			continue
		}
		u, ok := regname.LoneSurrogate(s)
		if !ok {
			return nil, false
		}
		n, s = append(n, u), s[3:]
	}
	return n, true
}

// String converts the name to generalized UTF-8.
func (n name) String() string {
	s := make([]byte, 0, len(n))
	for i := 0; i < len(n); i++ {
		r := rune(n[i])
		if i+1 < len(n) {
			if pair := utf16.DecodeRune(r, rune(n[i+1])); pair != utf8.RuneError {
				r = pair
				i++
			}
		}
		if utf16.IsSurrogate(r) {
			s = append(s, 0xed, 0x80|byte(r>>6)&0x3f, 0x80|byte(r)&0x3f)
		} else {
			s = utf8.AppendRune(s, r)
		}
	}
	return string(s)
}

// encode returns the stored form: Latin-1 if that can hold the name, and otherwise UTF-16.
func (n name) encode() (data []byte, latin1 bool) {
	latin1 = !slices.ContainsFunc(n, func(u uint16) bool { return u > 0xff })
	for _, u := range n {
		if data = append(data, byte(u)); !latin1 {
			data = append(data, byte(u>>8))
		}
	}
	return data, latin1
}

// decodeName reads a stored name of size bytes from the start of data.
func decodeName(data []byte, size int, latin1 bool) (name, error) {
	if size > len(data) || !latin1 && size%2 != 0 {
		return nil, fmt.Errorf("a name has the invalid size %d", size)
	}
	n := make(name, 0, size)
	for i := 0; i < size; i++ {
		u := uint16(data[i])
		if !latin1 {
			i++
			u |= uint16(data[i]) << 8
		}
		n = append(n, u)
	}
	return n, nil
}

// folded returns the name in upper case and big-endian, so that strings sort as Windows sorts keys.
func (n name) folded() string {
	s := make([]byte, 0, 2*len(n))
	for _, u := range n {
		u = regname.Upper(u)
		s = append(s, byte(u>>8), byte(u))
	}
	return string(s)
}

// hash returns the hash by which Windows finds a key in a list of type "lh".
func (n name) hash() (h uint32) {
	for _, u := range n {
		h = 37*h + uint32(regname.Upper(u))
	}
	return h
}

func (n name) checkKey() error {
	switch {
	case len(n) == 0:
		return errors.New("a key has no name")
	case len(n) > maxKeyName:
		return fmt.Errorf("the name of a key has more than %d characters", maxKeyName)
	case slices.Contains(n, '\\'):
		return fmt.Errorf("the key name %q contains a backslash", n)
	}
	return nil
}

func (n name) checkValue() error {
	if len(n) > maxValueName {
		return fmt.Errorf("the name of a value has more than %d characters", maxValueName)
	}
	return nil
}

// FoldName returns a string that is equal for two names exactly if the registry treats them as the
// same name.
func FoldName(s string) string {
	if n, ok := toName(s); ok {
		return n.folded()
	}
	return s
}

func sameName(a, b string) bool { return a == b || FoldName(a) == FoldName(b) }

// keyError is an error with the path of the key at which it occurred.
type keyError struct {
	reversed []string
	err      error
}

func (e *keyError) Unwrap() error { return e.err }

func (e *keyError) Error() string {
	const maxShown = 8
	path := ""
	for i, part := range slices.Backward(e.reversed) {
		if len(e.reversed)-i > maxShown {
			path += `\...`
			break
		}
		path += `\` + part
	}
	return fmt.Sprintf("key %#q: %v", path[1:], e.err)
}

// inKey prepends the name of a key to the path of err.
func inKey(key string, err error) error {
	e, ok := errors.AsType[*keyError](err)
	if !ok {
		e = &keyError{err: err}
	}
	e.reversed = append(e.reversed, key)
	return e
}
