package cim

import (
	"strconv"
	"strings"
	"unicode"
)

// Limits of an object path.
const (
	MaxPathBytes = 16 << 10
	maxPathKeys  = 16
)

// Path names a class or an instance ([MS-WMI] 2.2.2), as in
// `\\NODE1\root\MSCluster:MSCluster_Node.Name="NODE2"`.
type Path struct {
	Server    string // empty in a relative path
	Namespace string // empty in a relative path
	Class     string
	Keys      []Key
	Singleton bool // the path has the form Class=@
}

// Key is the value of a key property in a path. The value need not have the property's type:
// [ParsePath] returns string, int64, uint64 or bool. Name is empty in the form Class="value".
type Key struct {
	Name  string
	Value Value
}

// IsClass reports whether the path names a class and not an instance.
func (p Path) IsClass() bool { return len(p.Keys) == 0 && !p.Singleton }

// Key returns the value of a key, or nil.
func (p Path) Key(name string) Value {
	for _, k := range p.Keys {
		if strings.EqualFold(k.Name, name) {
			return k.Value
		}
	}
	return nil
}

var keyEscaper = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// String returns the path as WMI writes it.
func (p Path) String() string {
	var b strings.Builder
	if p.Server != "" {
		b.WriteString(`\\` + p.Server + `\`)
	}
	if p.Namespace != "" {
		b.WriteString(strings.ReplaceAll(p.Namespace, "/", `\`) + ":")
	}
	b.WriteString(p.Class)
	if p.Singleton {
		b.WriteString("=@")
	}
	separator := "."
	for _, k := range p.Keys {
		if k.Name != "" {
			b.WriteString(separator + k.Name)
		}
		separator = ","
		switch v := k.Value.(type) {
		case nil:
			b.WriteString(`=""`)
		case string:
			b.WriteString(`="` + keyEscaper.Replace(v) + `"`)
		default:
			b.WriteString("=" + strings.ToUpper(Text(v)))
		}
	}
	return b.String()
}

// ParsePath parses an object path. Strings may have double or single quotes. The error has the
// status InvalidPath.
func ParsePath(text string) (Path, error) {
	if len(text) > MaxPathBytes {
		return Path{}, Errorf(InvalidPath, "the object path is longer than %d bytes", MaxPathBytes)
	}
	var p Path
	rest := strings.TrimSpace(text)
	head, _, _ := strings.Cut(rest, "=")
	// The last colon ends the namespace, because the server may be an IPv6 address.
	if i := strings.LastIndexByte(head, ':'); i >= 0 {
		p.Namespace, rest = strings.ReplaceAll(rest[:i], "/", `\`), rest[i+1:]
		if full, ok := strings.CutPrefix(p.Namespace, `\\`); ok {
			p.Server, p.Namespace, _ = strings.Cut(full, `\`)
		}
		if p.Namespace = strings.Trim(p.Namespace, `\ `); p.Namespace == "" {
			return Path{}, Errorf(InvalidPath, "invalid object path %.200q: the namespace is empty", text)
		}
		if name, _ := cutName(p.Namespace); name == "" {
			return Path{}, Errorf(InvalidPath, "invalid object path %.200q: invalid namespace", text)
		}
	}
	if p.Class, rest = cutName(rest); p.Class == "" {
		return Path{}, Errorf(InvalidPath, "invalid object path %.200q: expected a class name", text)
	}
	if !p.parseKeys(rest) {
		return Path{}, Errorf(InvalidPath, `invalid object path %.200q: expected Class.Key="value"`, text)
	}
	return p, nil
}

// parseKeys parses the text after the class name, and reports whether it is valid.
func (p *Path) parseKeys(rest string) bool {
	if rest == "=@" {
		p.Singleton = true
		return true
	}
	if only, ok := strings.CutPrefix(rest, "="); ok {
		v, tail := cutKeyValue(only)
		p.Keys = []Key{{Value: v}}
		return v != nil && tail == ""
	}
	for separator := byte('.'); rest != ""; separator = ',' {
		if rest[0] != separator || len(p.Keys) == maxPathKeys {
			return false
		}
		name, tail := cutName(strings.TrimLeft(rest[1:], " "))
		tail, ok := strings.CutPrefix(strings.TrimLeft(tail, " "), "=")
		if !ok || name == "" || p.Key(name) != nil {
			return false
		}
		var v Value
		if v, rest = cutKeyValue(strings.TrimLeft(tail, " ")); v == nil {
			return false
		}
		p.Keys = append(p.Keys, Key{Name: name, Value: v})
	}
	return true
}

// cutName splits s after its leading identifier.
func cutName(s string) (name, rest string) {
	rest = strings.TrimLeftFunc(s, func(r rune) bool {
		return r == '_' || unicode.IsLetter(r) || unicode.IsDigit(r)
	})
	return s[:len(s)-len(rest)], rest
}

// cutKeyValue splits s after its leading value, which is nil if it is invalid.
func cutKeyValue(s string) (v Value, rest string) {
	if s != "" && (s[0] == '"' || s[0] == '\'') {
		if text, tail, ok := CutString(s); ok {
			return text, tail
		}
		return nil, ""
	}
	word, _, _ := strings.Cut(s, ",")
	rest = s[len(word):]
	if n, err := strconv.ParseInt(word, 10, 64); err == nil {
		return n, rest
	}
	if n, err := strconv.ParseUint(word, 10, 64); err == nil {
		return n, rest
	}
	if isTrue := strings.EqualFold(word, "true"); isTrue || strings.EqualFold(word, "false") {
		return isTrue, rest
	}
	return nil, ""
}

// CutString splits s, whose first byte is a quote, after the string that this quote opens. Paths
// and WQL share the syntax: a backslash escapes a backslash or a quote, and is otherwise literal.
func CutString(s string) (text, rest string, ok bool) {
	var b strings.Builder
	for i := 1; i < len(s); i++ {
		if s[i] == s[0] {
			return b.String(), s[i+1:], true
		}
		if s[i] == '\\' && i+1 < len(s) && strings.IndexByte(`\"'`, s[i+1]) >= 0 {
			i++
		}
		b.WriteByte(s[i])
	}
	return "", "", false
}
