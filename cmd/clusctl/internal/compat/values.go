package compat

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	"clusd/internal/frontend/exit"
	"clusd/opnums/client"
)

// assignment is one entry of a property list: NAME=VALUE[,VALUE...][:FORMAT], or a NAME before
// /usedefault.
type assignment struct {
	name, value string
	format      string // as client.SyntaxOf names it; empty if none was given
	reset       bool
	permissions []permission // the parsed value, for formatSecurity
}

const formatSecurity = "security"

// formats maps cluster.exe's format names to those of the client.
var formats = map[string]string{
	"binary": "binary", "dword": "dword", "security": formatSecurity, "ularge": "qword",
	"str[ing]": "string", "expandstr[ing]": "expand", "multistr[ing]": "list",
}

// parseList parses a property list. With reset it holds only names.
func parseList(words []string, reset bool) ([]assignment, error) {
	if reset {
		return parseNames(words)
	}
	var list []assignment
	for _, entry := range joinWords(words) {
		a, err := parseAssignment(entry)
		if err != nil {
			return nil, err
		}
		list = append(list, a)
	}
	return list, nil
}

func parseNames(words []string) (list []assignment, err error) {
	for name := range strings.SplitSeq(strings.Join(words, ","), ",") {
		if strings.Contains(name, "=") {
			return nil, exit.Usagef("/usedefault takes the names of properties, not %q.", name)
		}
		if name = strings.TrimSpace(name); name != "" {
			list = append(list, assignment{name: name, reset: true})
		}
	}
	if list == nil {
		return nil, exit.Usagef("/usedefault takes the names of properties.")
	}
	return list, nil
}

// joinWords restores the entries that the shell has split. Microsoft's examples have spaces around
// the equals sign, after commas, and around the backslash of an account name.
func joinWords(words []string) (entries []string) {
	for i, word := range words {
		if i == 0 {
			entries = append(entries, word)
			continue
		}
		last, before := &entries[len(entries)-1], words[i-1]
		_, value, assigned := strings.Cut(*last, "=")
		continues := !assigned && strings.HasPrefix(word, "=") ||
			assigned && value == "" && before == "=" ||
			assigned && strings.HasPrefix(word, ",") ||
			assigned && !strings.Contains(word, "=") && (value == "" || strings.HasSuffix(value, ",") || word == `\` || before == `\`)
		if continues {
			*last += word
		} else {
			entries = append(entries, word)
		}
	}
	return entries
}

func parseAssignment(entry string) (a assignment, err error) {
	var ok bool
	if a.name, a.value, ok = strings.Cut(entry, "="); !ok || a.name == "" {
		return a, exit.Usagef("%q is not PROPERTY=VALUE.", entry)
	}
	if i := strings.LastIndex(a.value, ":"); i >= 0 {
		suffix := a.value[i+1:]
		for word, format := range formats {
			if abbreviates(suffix, word) {
				a.value, a.format = a.value[:i], format
			}
		}
	}
	switch a.format {
	case "expand":
		a.value = strings.ReplaceAll(a.value, "^%", "%") // cmd.exe's escape, which a Unix shell leaves in place
	case formatSecurity:
		if _, notHex := hex.DecodeString(a.value); notHex != nil || a.value == "" { // a listing prints hex
			a.permissions, err = parsePermissions(a.value)
		}
	}
	return a, err
}

// setValue parses a value for the type of p. It accepts cluster.exe's notations besides clusctl's.
func setValue(p *client.Property, value string) error {
	switch p.Kind() {
	case "binary":
		if data, ok := parseBytes(value); ok {
			p.Data = data
		} else if p.SetText(value) != nil {
			return fmt.Errorf("%s takes bytes, such as 12,0xab,255, not %q", p.Name, value)
		}
		return nil
	case "dword":
		if n, err := strconv.ParseInt(value, 10, 32); err == nil && n < 0 { // scripts write -1 for "no limit"
			p.Data = binary.LittleEndian.AppendUint32(nil, uint32(n))
			return nil
		}
	}
	return p.SetText(value)
}

// parseBytes parses a list such as 12,0xab,255. It refuses a single number with a leading zero,
// which is a string of hex digits.
func parseBytes(value string) (data []byte, ok bool) {
	for item := range strings.SplitSeq(strings.ToLower(value), ",") {
		digits, isHex := strings.CutPrefix(strings.TrimSpace(item), "0x")
		base := 10
		if isHex {
			base = 16
		}
		n, err := strconv.ParseUint(digits, base, 8)
		if err != nil || digits == value && len(digits) > 1 && digits[0] == '0' {
			return nil, false
		}
		data = append(data, byte(n))
	}
	return data, true
}

// splitKeys splits the value of a checkpoint option at commas. A list of absolute paths is split
// only where the next path starts, because a file name may contain a comma.
func splitKeys(value string) []string {
	if !strings.HasPrefix(value, "/") {
		return strings.Split(value, ",")
	}
	paths := strings.Split(value, ",/")
	for i := 1; i < len(paths); i++ {
		paths[i] = "/" + paths[i]
	}
	return paths
}
