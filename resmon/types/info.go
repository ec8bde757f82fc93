package types

import (
	"errors"
	"fmt"
	"path"
	"strings"

	"clusd/internal/api/units"
)

// Get returns the value of a property, or nil.
func (p Properties) Get(name string) any {
	if v, ok := p[name]; ok {
		return v
	}
	for n, v := range p {
		if strings.EqualFold(n, name) {
			return v
		}
	}
	return nil
}

// Text returns a property of the format SZ or ExpandSZ, or "".
func (p Properties) Text(name string) string { s, _ := p.Get(name).(string); return s }

// Number returns a property of the format DWORD, or 0.
func (p Properties) Number(name string) uint32 { n, _ := p.Get(name).(uint32); return n }

// Texts returns a property of the format MultiSZ, or nil.
func (p Properties) Texts(name string) []string { s, _ := p.Get(name).([]string); return s }

func (p Property) valid(v any) error {
	var ok bool
	switch p.Format {
	case SZ, ExpandSZ:
		var s string
		if s, ok = v.(string); strings.Contains(s, "\x00") || !p.Lines && strings.ContainsAny(s, "\n\r") {
			return errors.New("contains a line break or a NUL")
		}
	case DWORD:
		var n uint32
		if n, ok = v.(uint32); ok && (n < p.Min || n > p.Max) {
			return fmt.Errorf("%d is not from %d to %d", n, p.Min, p.Max)
		}
	case MultiSZ:
		_, ok = v.([]string)
	case Binary:
		_, ok = v.([]byte)
	case QWORD:
		_, ok = v.(uint64)
	case Long:
		_, ok = v.(int32)
	}
	if !ok {
		return fmt.Errorf("is a %T, and must be %s", v, p.Format)
	}
	return nil
}

// String returns the name that Windows tools use for the format.
func (f Format) String() string {
	names := [...]string{"", "BINARY", "DWORD", "SZ", "EXPAND_SZ", "MULTI_SZ", "ULARGE_INTEGER", "LONG"}
	if int(f) < len(names) {
		return names[f]
	}
	return fmt.Sprintf("format %d", uint16(f))
}

func checkApplication(p Properties) error {
	if line := p.Text("CommandLine"); line != "" {
		args, err := SplitCommand(line)
		if err != nil {
			return fmt.Errorf("property CommandLine: %w", err)
		}
		if !path.IsAbs(args[0]) {
			return fmt.Errorf("property CommandLine: %q is not an absolute path: give the full path of the program", args[0])
		}
	}
	if dir := p.Text("CurrentDirectory"); dir != "" && !path.IsAbs(dir) {
		return fmt.Errorf("property CurrentDirectory: %q is not an absolute path", dir)
	}
	for _, e := range p.Texts("Environment") {
		if name, _, ok := strings.Cut(e, "="); !ok || name == "" {
			return fmt.Errorf(`property Environment: %q is not of the form NAME=VALUE; put a variable with a comma in double quotes: '"NO_PROXY=a,b"'`, e)
		}
	}
	return nil
}

// checkService also runs before each start, so it accepts most of the units that units.CheckNew
// refuses.
func checkService(p Properties) error {
	if err := units.Check(p.Text(units.PropertyName)); err != nil {
		return fmt.Errorf("property %s: %w", units.PropertyName, err)
	}
	return nil
}

func checkScript(p Properties) error {
	if file := p.Text("ScriptFilepath"); file != "" && !path.IsAbs(file) {
		return fmt.Errorf("property ScriptFilepath: %q is not an absolute path", file)
	}
	return nil
}

// SplitCommand splits a command line at white space. Single quotes preserve everything between
// them; double quotes preserve white space. Outside quotes, a backslash escapes the next character.
// Inside double quotes, it escapes only the characters that are special to a shell there. No shell
// is involved, so nothing is expanded.
func SplitCommand(line string) ([]string, error) {
	var args []string
	var word []rune
	var quote rune
	inWord, escaped := false, false
	for _, r := range line {
		switch {
		case escaped:
			if quote != 0 && !strings.ContainsRune("$`\"\\", r) {
				word = append(word, '\\')
			}
			word, escaped = append(word, r), false
		case r == '\\' && quote != '\'':
			inWord, escaped = true, true
		case quote != 0 && r == quote:
			quote = 0
		case quote != 0:
			word = append(word, r)
		case r == '\'' || r == '"':
			inWord, quote = true, r
		case r == ' ' || r == '\t':
			if inWord {
				args, word, inWord = append(args, string(word)), nil, false
			}
		default:
			inWord, word = true, append(word, r)
		}
	}
	if quote != 0 {
		return nil, fmt.Errorf("the quote %c is not closed", quote)
	}
	if escaped {
		return nil, errors.New("ends with a backslash")
	}
	if inWord {
		args = append(args, string(word))
	}
	if len(args) == 0 || args[0] == "" {
		return nil, errors.New("names no program")
	}
	return args, nil
}
